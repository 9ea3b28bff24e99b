using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Core.Changes;

internal sealed record FeedLimits
{
    public required int Readers { get; init; }

    /// <summary>The bytes of recent events that are kept in memory for all of them.</summary>
    public required long RecentBytes { get; init; }

    public required TimeSpan ProgressInterval { get; init; }

    /// <summary>How long a reader's connection may accept no data before it is closed.</summary>
    public required TimeSpan Stall { get; init; }

    public static FeedLimits Of(NodeOptions options) =>
        new()
        {
            Readers = options.FeedReaders,
            RecentBytes = options.FeedBuffer,
            ProgressInterval = options.FeedProgress,
            Stall = options.FeedStall,
        };
}
