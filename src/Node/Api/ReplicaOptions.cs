namespace RaftCluster.Node.Api;

/// <summary>
/// The options of a request that apply only to tables without a leader: the quorum sizes, sloppiness, and the context
/// of a write.
/// </summary>
/// <param name="first">The name of the first such header or parameter in the request.</param>
internal sealed class ReplicaOptions(string first)
{
    /// <summary>How many replicas must store a write; null if not specified.</summary>
    public int? W { get; set; }

    /// <summary>How many replicas must respond to a read; null if not specified.</summary>
    public int? R { get; set; }

    /// <summary>
    /// Whether the request is sloppy: fewer replicas are enough when the others are unreachable. Null if not specified.
    /// </summary>
    public bool? Sloppy { get; set; }

    public string FirstOptionName => first;

    /// <summary>The context of the versions that a write replaces; null if not specified.</summary>
    public string? Resolve { get; set; }
}
