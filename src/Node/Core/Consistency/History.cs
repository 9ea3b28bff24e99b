namespace RaftCluster.Node.Core.Consistency;

/// <summary>Identifies a history. Revisions are comparable only within one.</summary>
/// <param name="Epoch">1, and one more for each backup restored.</param>
public readonly record struct History(ulong ClusterId, int Epoch)
{
    /// <summary>
    /// The suffix of a revision in a feed's cursor, which distinguishes this history from others. It is empty in epoch
    /// 1, and otherwise <c>@epoch-mark</c>. The mark is the upper half of the cluster id, which each restore draws
    /// again.
    /// </summary>
    public string CursorMark =>
        Epoch == 1
            ? ""
            : string.Create(System.Globalization.CultureInfo.InvariantCulture, $"@{Epoch}-{ClusterId >> 32:x8}");

    /// <summary>The history as text for messages.</summary>
    public override string ToString() =>
        string.Create(System.Globalization.CultureInfo.InvariantCulture, $"cluster {ClusterId:x16}, epoch {Epoch}");

    /// <summary>The token of a session that has seen <paramref name="revision"/>.</summary>
    public SessionToken At(long revision) => new(ClusterId, Epoch, revision);
}
