//! The kinds of jobs.

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum JobKind {
    Forward,
    Function,
    Push,
    Capture,
}

impl JobKind {
    pub fn name(self) -> &'static str {
        match self {
            JobKind::Forward => "forward",
            JobKind::Function => "function",
            JobKind::Push => "push",
            JobKind::Capture => "capture",
        }
    }
}
