namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>What the runs of <see cref="NodeCluster"/> must exercise, or their checks would prove nothing.</summary>
internal enum Exercised
{
    StartWithOneVoter,
    StartWithSeveralVoters,
    Promotion,
    Demotion,
    Removal,
    ReusedName,
    ExitAfterRemoval,
    LostDiskWithJoin,
    LostDiskWithMembers,
    LostLogOrRows,
    RestartInCatchUp,
    WriteAtLeader,

    /// <summary>A leader appended an entry while an earlier one was not committed.</summary>
    OverlappedEntry,

    /// <summary>A follower stored an append without the library.</summary>
    DirectAppend,
    ForwardedWrite,
    RejectedWrite,
    UnknownWrite,

    /// <summary>The response to a forwarded write was lost, and the follower found the write in its log.</summary>
    RecoveredWrite,

    /// <summary>The response was lost, and the follower saw the term end without the write.</summary>
    DiscardedWrite,
    Read,

    /// <summary>A follower's own term confirmed its read, and the leader began no round.</summary>
    ReadWithoutRound,
    CompactedLog,
    InstalledSnapshot,
}

/// <summary>Counts what runs have exercised.</summary>
internal sealed class Coverage
{
    private readonly long[] _counts = new long[Enum.GetValues<Exercised>().Length];

    public IEnumerable<Exercised> Missing => Enum.GetValues<Exercised>().Where(what => _counts[(int)what] == 0);

    public void Add(Exercised what, long count = 1) => Interlocked.Add(ref _counts[(int)what], count);

    public override string ToString() =>
        string.Join(", ", Enum.GetValues<Exercised>().Select(what => $"{what} {_counts[(int)what]}"));
}
