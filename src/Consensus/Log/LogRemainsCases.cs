using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Log;

internal enum OffsetAction
{
    TakeEntry,

    /// <summary>The bytes are corrupt, and an intact entry may follow them.</summary>
    SkipCorruption,

    /// <summary>Nothing from here on is known to have been synced, so the segment ends here.</summary>
    Stop,
}

internal enum SegmentAction
{
    /// <summary>The log ends where this segment does.</summary>
    TakeEnd,

    /// <summary>Its last intact entry is the last that can be read, but acknowledged ones may have followed.</summary>
    TakeLastAndForgetEnd,

    /// <summary>It may have held acknowledged entries, so the log's end is unknown.</summary>
    ForgetEnd,

    /// <summary>The log of a node that waits for a rebuild says nothing of the segments that were put back.</summary>
    Ignore,
}

/// <summary>
/// What <see cref="LogRemains"/> does at each offset of a segment, and with each segment. Exactly one case matches any
/// combination of facts, so the order of the rows does not matter.
/// </summary>
internal static class LogRemainsCases
{
    private static bool? Any => null;

    // csharpier-ignore
    public static readonly OffsetCase[] Offsets =
    [
        //                             entry  follows     sealed synced
        //                                    corruption         later
        new("intact entry",            true,  Any,        Any,   Any,   OffsetAction.TakeEntry),
        new("more corruption",         false, true,       Any,   Any,   OffsetAction.SkipCorruption),
        new("corrupt before the seal", false, false,      true,  Any,   OffsetAction.SkipCorruption),
        new("corrupt after its sync",  false, false,      false, true,  OffsetAction.SkipCorruption),
        new("clean or torn tail",      false, false,      false, false, OffsetAction.Stop),
    ];

    // csharpier-ignore
    public static readonly SegmentCase[] Segments =
    [
        //                             header empty       ends in
        //                                    later log   corruption
        new("corrupt header",          false, Any,        Any,   SegmentAction.ForgetEnd),
        new("awaits a rebuild",        true,  true,       Any,   SegmentAction.Ignore),
        new("corrupt end",             true,  false,      true,  SegmentAction.TakeLastAndForgetEnd),
        new("intact end",              true,  false,      false, SegmentAction.TakeEnd),
    ];

    /// <param name="isSyncedLater">Reads the rest of the file, so it is called only when needed.</param>
    public static OffsetAction AtOffset(bool isEntry, bool followsCorruption, bool isSealed, Func<bool> isSyncedLater)
    {
        // This runs for every eight corrupt bytes, so it allocates nothing.
        foreach (var one in Offsets)
        {
            if (one.Matches(isEntry, followsCorruption, isSealed, isSyncedLater))
            {
                return one.Action;
            }
        }

        throw Expect.Unhandled((isEntry, followsCorruption, isSealed));
    }

    public static SegmentAction AfterSegment(bool hasHeader, bool isEmptyLaterLog, bool endsInCorruption) =>
        Segments.Single(one => one.Matches(hasHeader, isEmptyLaterLog, endsInCorruption)).Action;
}

/// <param name="IsEntry">Whether an intact record of an entry starts here.</param>
/// <param name="FollowsCorruption">Whether the bytes just before were skipped as corrupt.</param>
/// <param name="IsSealed">Whether the next segment's header says that this one's records end further on.</param>
/// <param name="IsSyncedLater">Whether a later record says that these bytes had been synced.</param>
internal sealed record OffsetCase(
    string Label,
    bool? IsEntry,
    bool? FollowsCorruption,
    bool? IsSealed,
    bool? IsSyncedLater,
    OffsetAction Action
)
{
    public bool Matches(bool isEntry, bool followsCorruption, bool isSealed, Func<bool> isSyncedLater) =>
        (IsEntry is null || IsEntry == isEntry)
        && (FollowsCorruption is null || FollowsCorruption == followsCorruption)
        && (IsSealed is null || IsSealed == isSealed)
        && (IsSyncedLater is null || IsSyncedLater == isSyncedLater());
}

/// <param name="HasHeader">Whether its header is intact. No record can be read without the salt in it.</param>
/// <param name="IsEmptyLaterLog">Whether it starts a new log after other segments, and ends at index 0.</param>
/// <param name="EndsInCorruption">Whether no intact entry follows its last corrupt bytes.</param>
internal sealed record SegmentCase(
    string Label,
    bool? HasHeader,
    bool? IsEmptyLaterLog,
    bool? EndsInCorruption,
    SegmentAction Action
)
{
    public bool Matches(bool hasHeader, bool isEmptyLaterLog, bool endsInCorruption) =>
        (HasHeader is null || HasHeader == hasHeader)
        && (IsEmptyLaterLog is null || IsEmptyLaterLog == isEmptyLaterLog)
        && (EndsInCorruption is null || EndsInCorruption == endsInCorruption);
}
