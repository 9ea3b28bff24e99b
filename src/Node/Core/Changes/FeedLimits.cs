using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Core.Changes;

/// <summary>The limits for the readers of a node's change feed.</summary>
internal sealed record FeedLimits
{
    /// <summary>The maximum number of readers.</summary>
    public required int Readers { get; init; }

    /// <summary>The bytes of recent events that are kept in memory for all of them.</summary>
    public required long RecentBytes { get; init; }

    /// <summary>How often each reader is sent the feed's progress.</summary>
    public required TimeSpan ProgressInterval { get; init; }

    /// <summary>How long a reader's connection may accept no data before it is closed.</summary>
    public required TimeSpan Stall { get; init; }

    /// <summary>The limits from a node's options.</summary>
    public static FeedLimits Of(NodeOptions options) =>
        new()
        {
            Readers = options.FeedReaders,
            RecentBytes = options.FeedBuffer,
            ProgressInterval = options.FeedProgress,
            Stall = options.FeedStall,
        };
}
