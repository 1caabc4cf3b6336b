import java.net.URI;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.time.OffsetDateTime;
import java.time.format.DateTimeFormatter;
import java.util.*;
import java.util.stream.Collectors;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import javax.security.auth.callback.Callback;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallback;

/** Accepts the tokens of MSK for six seconds. The secret of a key is "secret-of-" and its ID. */
public class IamValidator implements AuthenticateCallbackHandler {
    record Token(String value, Set<String> scope, long lifetimeMs, String principalName, Long startTimeMs) implements OAuthBearerToken {}

    public void configure(Map<String, ?> configs, String mechanism, List<AppConfigurationEntry> entries) {}

    public void close() {}

    public void handle(Callback[] callbacks) {
        if (!(callbacks[0] instanceof OAuthBearerValidatorCallback callback)) return;
        try {
            callback.token(verified(callback.tokenValue()));
        } catch (GeneralSecurityException | RuntimeException e) {
            callback.error("invalid_token", null, null);
        }
    }

    private static Token verified(String token) throws GeneralSecurityException {
        var url = URI.create(new String(Base64.getUrlDecoder().decode(token)));
        var query = new TreeMap<String, String>();
        for (var pair : url.getRawQuery().split("&")) query.put(pair.split("=")[0], pair.split("=")[1]);
        var signature = query.remove("X-Amz-Signature");
        query.remove("User-Agent");
        var date = query.get("X-Amz-Date");
        var keyId = URLDecoder.decode(query.get("X-Amz-Credential"), StandardCharsets.UTF_8).split("/")[0];
        var scope = date.substring(0, 8) + "/eu-west-1/kafka-cluster/aws4_request";
        var sorted = query.entrySet().stream().map(Object::toString).collect(Collectors.joining("&"));
        var request = String.join("\n", "GET", "/", sorted, "host:kafka.eu-west-1.amazonaws.com\n", "host", hash(""));
        var key = ("AWS4secret-of-" + keyId).getBytes();
        for (var part : scope.split("/")) key = sign(key, part);
        key = sign(key, String.join("\n", "AWS4-HMAC-SHA256", date, scope, hash(request)));
        long startMs = OffsetDateTime.parse(date, DateTimeFormatter.ofPattern("yyyyMMdd'T'HHmmssX")).toEpochSecond() * 1000;
        if (!HexFormat.of().formatHex(key).equals(signature) || startMs + 6000 < System.currentTimeMillis()) {
            throw new GeneralSecurityException();
        }
        System.out.println("accepted " + keyId + " " + date);
        return new Token(token, Set.of(), startMs + 6000, "user", startMs);
    }

    private static byte[] sign(byte[] key, String text) throws GeneralSecurityException {
        var mac = Mac.getInstance("HmacSHA256");
        mac.init(new SecretKeySpec(key, "HmacSHA256"));
        return mac.doFinal(text.getBytes());
    }

    private static String hash(String text) throws GeneralSecurityException {
        return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(text.getBytes()));
    }
}
