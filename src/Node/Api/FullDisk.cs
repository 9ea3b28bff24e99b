using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Api;

/// <summary>A disk that is low on free space, as it is listed in an error response. Null stands for unknown.</summary>
internal sealed record FullDisk(
    string Node,
    [Described("The node's data directory; absent when the responding node does not know it.")] string? Folder,
    [Described("Its free bytes.")] long Free,
    [Described("The free bytes that a write which adds data needs: the reserve, plus space for rewriting files.")]
        long? Needed
);
