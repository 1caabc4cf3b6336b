//! Delegation tokens (KIP-48): created, renewed, and deleted when they have expired.

use ottla_protocol::error::ErrorCode;
use serde::{Deserialize, Serialize};

use super::MetadataError;
use super::cluster_secret::in_one_batch;
use super::partition_plan::too_large;
use crate::image::{DelegationToken, MetadataImage};
use crate::record::{
    ClusterSecret, DelegationTokenRecord, MetadataRecord, RemoveDelegationTokenRecord,
};

/// Expired tokens that are deleted at once.
const EXPIRED_MAX: usize = 1000;
/// The tokens that one principal owns or has requested. They are deleted in one batch with their user.
const TOKENS_PER_PRINCIPAL_MAX: usize = 10_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateDelegationToken {
    /// Random.
    pub id: String,
    pub token: DelegationToken,
    /// Random bytes: the cluster's secret, if it has none yet.
    pub secret: ClusterSecret,
}

/// Changes when a token expires.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpireDelegationToken {
    pub id: String,
    /// The principal that wants it.
    pub principal: String,
    pub now_ms: i64,
    /// From now on; `None` deletes the token.
    pub lifetime_ms: Option<i64>,
}

/// Deletes tokens that have expired.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteExpiredTokens {
    pub now_ms: i64,
}

impl CreateDelegationToken {
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> Result<Vec<MetadataRecord>, MetadataError> {
        let CreateDelegationToken { id, token, secret } = self;
        for principal in [&token.owner, &token.requester] {
            let tokens = image.delegation_tokens();
            let own = tokens.filter(|(_, it)| it.owner == *principal || it.requester == *principal);
            if own.count() >= TOKENS_PER_PRINCIPAL_MAX {
                let message = format!(
                    "{principal} has reached the limit of {TOKENS_PER_PRINCIPAL_MAX} delegation tokens"
                );
                return Err(MetadataError::new(ErrorCode::PolicyViolation, message));
            }
        }
        let token = MetadataRecord::DelegationToken(DelegationTokenRecord { id, token });
        in_one_batch(vec![token], image, secret, fits)
            .map_err(|_| too_large("the delegation token has too many renewers"))
    }
}

impl ExpireDelegationToken {
    /// The record, and when the token expires; `None` if that is now.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
    ) -> Result<(MetadataRecord, Option<i64>), MetadataError> {
        let reject = |code| Err(MetadataError::from_code(code));
        let Some(token) = image.delegation_token(&self.id) else {
            return reject(ErrorCode::DelegationTokenNotFound);
        };
        if token.has_expired(self.now_ms) {
            return reject(ErrorCode::DelegationTokenExpired);
        }
        if !token.may_be_renewed_by(&self.principal) {
            return reject(ErrorCode::DelegationTokenOwnerMismatch);
        }
        let Some(lifetime_ms) = self.lifetime_ms else {
            let removal = RemoveDelegationTokenRecord { id: self.id };
            return Ok((MetadataRecord::RemoveDelegationToken(removal), None));
        };
        let expires_ms = self.now_ms.saturating_add(lifetime_ms).min(token.max_ms);
        let token = DelegationToken {
            expires_ms,
            ..DelegationToken::clone(token)
        };
        let record = DelegationTokenRecord { id: self.id, token };
        Ok((MetadataRecord::DelegationToken(record), Some(expires_ms)))
    }
}

impl DeleteExpiredTokens {
    pub(crate) fn decide(self, image: &MetadataImage) -> Vec<MetadataRecord> {
        let tokens = image.delegation_tokens();
        let expired = tokens.filter(|(_, token)| token.has_expired(self.now_ms));
        let removals = expired.take(EXPIRED_MAX).map(|(id, _)| {
            let id = id.to_owned();
            MetadataRecord::RemoveDelegationToken(RemoveDelegationTokenRecord { id })
        });
        removals.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: ClusterSecret = ClusterSecret([1; 32]);

    fn created() -> MetadataImage {
        let token = DelegationToken {
            owner: "User:ann".to_owned(),
            requester: "User:bob".to_owned(),
            renewers: vec!["User:cy".to_owned()],
            issued_ms: 0,
            max_ms: 1000,
            expires_ms: 100,
        };
        let create = CreateDelegationToken {
            id: "id".to_owned(),
            token,
            secret: SECRET,
        };
        let mut image = MetadataImage::default();
        let records = create.decide(&image, |_| true).unwrap();
        records.iter().for_each(|record| image.apply(record));
        image
    }

    fn check(
        image: &mut MetadataImage,
        id: &str,
        principal: &str,
        (now_ms, lifetime_ms): (i64, Option<i64>),
        expected: Result<Option<i64>, ErrorCode>,
    ) {
        let expire = ExpireDelegationToken {
            id: id.to_owned(),
            principal: principal.to_owned(),
            now_ms,
            lifetime_ms,
        };
        let decided = expire.decide(image);
        let found = decided.map(|(record, expires_ms)| {
            image.apply(&record);
            expires_ms
        });
        assert_eq!(found.map_err(|error| error.code), expected);
    }

    #[test]
    fn owner_and_renewers_change_when_a_token_expires() {
        let mut image = created();
        let renew = (50, Some(200));
        check(&mut image, "id", "User:ann", renew, Ok(Some(250)));
        check(
            &mut image,
            "id",
            "User:cy",
            (240, Some(5000)),
            Ok(Some(1000)),
        );
        let mismatch = Err(ErrorCode::DelegationTokenOwnerMismatch);
        check(&mut image, "id", "User:bob", renew, mismatch);
        let missing = Err(ErrorCode::DelegationTokenNotFound);
        check(&mut image, "other", "User:ann", renew, missing);
        let expired = Err(ErrorCode::DelegationTokenExpired);
        check(&mut image, "id", "User:ann", (1001, Some(1)), expired);
        check(&mut image, "id", "User:ann", (1000, None), Ok(None));
        check(&mut image, "id", "User:ann", (1000, None), missing);
    }

    #[test]
    fn a_principal_cannot_have_too_many_tokens() {
        let mut image = created();
        let token = DelegationToken::clone(image.delegation_tokens().next().unwrap().1);
        let create = |image: &MetadataImage| {
            let (id, token) = ("last".to_owned(), token.clone());
            CreateDelegationToken {
                id,
                token,
                secret: SECRET,
            }
            .decide(image, |_| true)
        };
        for number in 1..TOKENS_PER_PRINCIPAL_MAX {
            assert!(number < TOKENS_PER_PRINCIPAL_MAX - 1 || create(&image).is_ok());
            let (id, token) = (number.to_string(), token.clone());
            image.apply(&MetadataRecord::DelegationToken(DelegationTokenRecord {
                id,
                token,
            }));
        }
        assert_eq!(create(&image).unwrap_err().code, ErrorCode::PolicyViolation);
    }

    #[test]
    fn expired_tokens_are_deleted() {
        let mut image = created();
        assert_eq!(DeleteExpiredTokens { now_ms: 100 }.decide(&image), []);
        let records = DeleteExpiredTokens { now_ms: 101 }.decide(&image);
        records.iter().for_each(|record| image.apply(record));
        assert_eq!(image.delegation_tokens().count(), 0);
    }
}
