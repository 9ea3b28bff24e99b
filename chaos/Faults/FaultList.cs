using RaftCluster.Chaos.Leaderless;
using RaftCluster.Chaos.Network;
using RaftCluster.Chaos.Replicas;

namespace RaftCluster.Chaos.Faults;

/// <summary>The list of all faults that the harness can inject.</summary>
internal static class FaultList
{
    /// <summary>What <c>all</c> selects, except in a soak test. An addition changes each seed's schedule.</summary>
    public static readonly IReadOnlyList<Fault> Default =
    [
        new KillFault("kill-leader", "SIGKILL of the leader, and a restart", Whom.Leader),
        new KillFault("kill-follower", "SIGKILL of another node, and a restart", Whom.Follower),
        new KillFault("kill-majority", "SIGKILL of the leader and enough others to lose the quorum", Whom.Majority),
        new KillFault(
            "kill-all",
            "SIGKILL of all nodes at once; their logs are checked; only a majority restarts at first",
            Whom.All
        ),
        new PauseFault("pause-leader", "SIGSTOP of the leader for longer than the election timeout", Whom.Leader),
        new PauseFault("pause-follower", "SIGSTOP of another node", Whom.Follower),
        new PauseFault("pause-majority", "SIGSTOP of the leader and enough others to lose the quorum", Whom.Majority),
        new StarveFault("starve-leader", "the leader is limited to a fifth of a CPU", Whom.Leader),
        new MemoryLimitFault(
            "memory-limit",
            "a node's memory, including page cache, is limited to 75% of its private memory; it may be OOM-killed"
        ),
        new PartitionFault("isolate-leader", "the leader is partitioned from all other nodes", Shape.Leader),
        new DeposedLeaderFault(
            "depose-leader",
            "the leader is partitioned until another node leads, and returns while its clients still wait"
        ),
        new PartitionFault("halves", "the network is partitioned into two groups", Shape.Halves),
        new PartitionFault("deaf-leader", "the leader can send messages, but receives none", Shape.LeaderDeaf),
        new PartitionFault("mute-leader", "the leader receives messages, but can't send any", Shape.LeaderMute),
        new PartitionFault("bridge", "two partitioned groups, and one node that reaches both", Shape.Bridge),
        new PartitionFault("ring", "each node reaches only its two neighbours in a ring", Shape.Ring),
        new WeatherFault(
            "delay",
            "60 to 140 ms of latency between all nodes, each way",
            new Weather(Delay: 60, Jitter: 80)
        ),
        new BareMajorityFault(
            "heal-majority",
            "all nodes are isolated, and only a majority is reconnected: it must elect a leader"
        ),
        new BareMajorityFault(
            "far",
            "as heal-majority, with a round trip of 150 ms and new connections",
            new Weather(Delay: 75)
        ),
        new WeatherFault(
            "loss",
            "one TCP segment in sixteen is lost, and retransmitted 200 to 600 ms later",
            new Weather(Loss: 60)
        ),
        new WeatherFault(
            "slow",
            "traffic to and from the leader is limited to 200 KB/s",
            new Weather(BytesASecond: 200_000),
            onlyLeader: true
        ),
        new ResetFault("reset", "connections between nodes are reset again and again"),
        new UnplugFault("unplug", "a node's link goes down, for clients too (with --network namespaces)"),
        new SilentConnectionsFault("silent-connections", "2,000 idle connections to the leader"),
        new HeavyReadersFault("heavy-readers", "clients repeatedly scan all rows on the leader"),
        new HandOverFault("transfer", "leadership is transferred to another node", drain: false),
        new HandOverFault("drain", "the leader is drained for a while", drain: true),
        new RollingRestartFault("rolling-restart", "one node after the other is stopped and started"),
        new FallBehindFault("snapshot", "a node is down until it needs a snapshot to catch up"),
        new HalfSnapshotFault(
            "half-snapshot",
            "a node that was down receives a snapshot while it is needed for the quorum; " + "then all are killed"
        ),
        new LateRequestFault(
            "late-request",
            "a request of the leader arrives after later ones, on an abandoned connection; then all are killed"
        ),
        new MembershipFault(
            "membership",
            "a fresh node joins and gets a vote; a member is removed and joins anew with an empty disk; "
                + "the fresh node is removed"
        ),
        new MembershipFault(
            "overlapping-changes",
            "a voter is demoted and a node joins while another voter is rebuilt",
            overlaps: true
        ),
        new OldFolderFault("old-folder", "a node starts on an old copy of its log, vote and rows"),
        new CompactFault("compact", "old history is compacted"),
        new BitRotFault("bit-rot", "bit flips in a stopped node's log and rows"),
        new LostDiskFault("lose-disk", "a node comes back with an empty data directory", isWhole: true),
        new SecondMajorityFault(
            "lose-disk-paused",
            "a paused leader resumes and reaches a node that has lost its disk since",
            pauses: true
        ),
        new SecondMajorityFault(
            "lose-disk-isolated",
            "a leader that was partitioned reaches a node that has lost its disk since",
            pauses: false
        ),
        new LostDiskFault(
            "lose-copy",
            "a node comes back without its replicas of leaderless tables, and is partitioned at first",
            isWhole: false
        ),
        new OldCopyFault("old-copy", "a node starts on an old copy of its leaderless tables, after deletes"),
        new OldCopyFault("old-disk", "a node starts on an old copy of its whole disk, after deletes", isWhole: true),
        new StaleCopyFault(
            "stale-copy",
            "a node misses writes to leaderless tables, and is partitioned at first when it comes back"
        ),
        new PartialWriteFault(
            "partial-write",
            "a leaderless write reaches one replica; majorities with and without that replica are read"
        ),
        new LateCopyFault("late-copy", "replication messages arrive after their rows' tombstones were purged"),
        new KillMoverFault("kill-mover", "SIGKILL of the target, source or leader in a shard move (with --placed)"),
        new StaleLayoutFault("stale-layout", "a node asks for a row that moved while it was isolated (with --placed)"),
        new FeederFault("kill-feeder", "SIGKILL of a member that feeds read replicas (with --replicas)", kills: true),
        new FeederFault("cut-feeder", "a member can't reach its read replicas (with --replicas)", kills: false),
        new NewReplicaFault("new-replica", "a read replica exits, and an empty one joins (with --replicas)"),
        new ClockFault("clock", "a node's wall clock jumps by up to 12 s, and back"),
        new ClockFault(
            "clock-leader",
            "the leader's wall clock jumps days ahead or behind, and is then corrected",
            ofLeader: true
        ),
        new CrashAtCallFault(
            "crash-at-call",
            "SIGKILL of a node right before a certain write, fsync or rename of its log or rows, and a restart"
        ),
        new SlowDiskFault("slow-disk", "each fsync of a node takes 200 to 800 ms longer"),
        new SlowDiskFault("slow-disks", "each fsync of every node takes 200 to 800 ms longer", isOfAll: true),
        new HungDiskFault(
            "hung-disk",
            "every write and fsync of a node hangs: it must reject its clients' requests",
            DiskCalls.Write | DiskCalls.PositionedWrite | DiskCalls.Sync | DiskCalls.DataSync
        ),
        new HungDiskFault("hung-sync", "as hung-disk, but only fdatasync hangs", DiskCalls.DataSync),
        new DiskErrorFault("disk-error", "every fdatasync of a node fails: it must exit"),
        new DiskFullFault("disk-full", "a node's disk is full: it must exit"),
        new PowerFault("power-one", "the power of one node's disk is cut", Whom.Leader),
        new PowerFault(
            "power-all",
            "the power of all disks is cut at once; only a majority comes back at first",
            Whom.All
        ),
        new PowerInSyncFault("power-in-sync", "as power-all, while each fsync takes 100 ms"),
    ];

    public static readonly IReadOnlyList<Fault> All =
    [
        .. Default,
        new DeletedLogFault("delete-log", "a running node's log segments are deleted; it repairs that, and is killed"),
        new LateMountFault("late-mount", "a node starts before its data directory is in place: it must exit then"),
        new CloneFault("clone", "a copy of a running member starts at other addresses: it must exit"),
        new SlowElectionFault("slow-election", "SIGKILL of the leader while each fsync of the others takes 400 ms"),
        new RangeDeleteFault("range-delete", "one transaction deletes 20,000 rows and puts one; then a node is killed"),
    ];

    /// <summary>Parses a selection of faults.</summary>
    /// <param name="names">Names with commas between, <c>all</c>, or <c>none</c>.</param>
    /// <param name="unknown">The first name that is not a fault.</param>
    public static IReadOnlyList<Fault> Parse(string names, out string? unknown)
    {
        unknown = null;
        if (names is "all" or "none")
        {
            return names == "all" ? Default : [];
        }

        var chosen = names
            .Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
            .Distinct()
            .ToList();
        unknown = chosen.Find(name => !All.Any(fault => fault.Name == name));
        return [.. All.Where(fault => chosen.Contains(fault.Name))];
    }
}
