//! The kinds of faults.

/// A fault that lasts for a while.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::world) enum InjectedFault {
    /// The process is killed.
    Crash,
    PowerCut,
    /// All hosts but one lose power.
    PowerCutOfTwo,
    PowerCutOfAll,
    /// The process is killed and restarts at once; soon after, its host loses power.
    CrashThenPowerCut,
    /// The node shuts down in order.
    Stop,
    /// The process is paused: nothing that it sends arrives, and its threads do not run.
    Pause,
    SlowHost,
    /// The network between two hosts is cut.
    CutLink,
    /// The network between two hosts is cut in one direction.
    CutLinkOneWay,
    /// A broker is cut off from the others and from clients.
    Isolate,
    /// A broker is cut off from the other brokers only.
    IsolateFromBrokers,
    /// Messages between two hosts are held back, but not lost.
    HoldLink,
    /// The whole network has a high latency.
    SlowNetwork,
    ClockJump,
    FullDisk,
    /// Syncs fail.
    SyncFails,
    /// Writes fail.
    WriteFails,
    /// The process is killed, and when it restarts a bit on its disk has flipped or a sector is
    /// unreadable. At most one disk of a run has this fault: data that is corrupt on a majority of
    /// replicas is lost.
    BitRot,
}

impl InjectedFault {
    pub(in crate::world) const ALL: [InjectedFault; 19] = [
        InjectedFault::Crash,
        InjectedFault::PowerCut,
        InjectedFault::PowerCutOfTwo,
        InjectedFault::PowerCutOfAll,
        InjectedFault::CrashThenPowerCut,
        InjectedFault::Stop,
        InjectedFault::Pause,
        InjectedFault::SlowHost,
        InjectedFault::CutLink,
        InjectedFault::CutLinkOneWay,
        InjectedFault::Isolate,
        InjectedFault::IsolateFromBrokers,
        InjectedFault::HoldLink,
        InjectedFault::SlowNetwork,
        InjectedFault::ClockJump,
        InjectedFault::FullDisk,
        InjectedFault::SyncFails,
        InjectedFault::WriteFails,
        InjectedFault::BitRot,
    ];

    /// The faults after which other brokers lead what the broker has led.
    pub(in crate::world) const DEPOSING: [InjectedFault; 6] = [
        InjectedFault::Crash,
        InjectedFault::PowerCut,
        InjectedFault::Stop,
        InjectedFault::Pause,
        InjectedFault::Isolate,
        InjectedFault::IsolateFromBrokers,
    ];

    /// Whether a host may lose data that it has not synced.
    pub(in crate::world) fn loses_unsynced_data(self) -> bool {
        match self {
            InjectedFault::PowerCut
            | InjectedFault::PowerCutOfTwo
            | InjectedFault::PowerCutOfAll
            | InjectedFault::CrashThenPowerCut
            | InjectedFault::SyncFails => true,
            InjectedFault::Crash
            | InjectedFault::Stop
            | InjectedFault::Pause
            | InjectedFault::SlowHost
            | InjectedFault::CutLink
            | InjectedFault::CutLinkOneWay
            | InjectedFault::Isolate
            | InjectedFault::IsolateFromBrokers
            | InjectedFault::HoldLink
            | InjectedFault::SlowNetwork
            | InjectedFault::ClockJump
            | InjectedFault::FullDisk
            | InjectedFault::WriteFails
            | InjectedFault::BitRot => false,
        }
    }
}
