namespace RaftCluster.Node.Core.Consistency;

/// <summary>
/// Identifies a history: one cluster's sequence of revisions, from its creation or its last restore on. A restored
/// cluster may lack writes that a client has seen, so revisions are comparable only within one history.
/// </summary>
/// <param name="Epoch">1 at first, and one more after each restore or recovery.</param>
public readonly record struct History(ulong ClusterId, int Epoch)
{
    /// <summary>
    /// What follows the revision in a change feed's cursor, so that a cursor of another history is rejected. It is
    /// empty in epoch 1. Later it is <c>@EPOCH-ID</c>, where ID is the upper half of the cluster id, which each restore
    /// draws again.
    /// </summary>
    public string CursorMark =>
        Epoch == 1
            ? ""
            : string.Create(System.Globalization.CultureInfo.InvariantCulture, $"@{Epoch}-{ClusterId >> 32:x8}");

    public override string ToString() =>
        string.Create(System.Globalization.CultureInfo.InvariantCulture, $"cluster {ClusterId:x16}, epoch {Epoch}");

    /// <summary>The token of a session that has seen <paramref name="revision"/>.</summary>
    public SessionToken At(long revision) => new(ClusterId, Epoch, revision);
}
