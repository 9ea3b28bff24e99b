namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Reassembles complete <see cref="SiteChange"/>s from a list that arrives in chunks which are cut at arbitrary bytes.
/// </summary>
public sealed class ChangeJoiner
{
    private ReadOnlyMemory<byte> _begun;

    /// <summary>Adds the next bytes.</summary>
    /// <param name="bytes">The bytes.</param>
    /// <param name="isLast">Whether the list ends here. A truncated change then fails when it is read.</param>
    /// <returns>The changes that are complete now.</returns>
    public ReadOnlyMemory<byte> Add(ReadOnlySpan<byte> bytes, bool isLast)
    {
        byte[] all = [.. _begun.Span, .. bytes];
        var whole = isLast ? all.Length : SiteChange.LengthOfWhole(all);
        _begun = all.AsMemory(whole);
        return all.AsMemory(0, whole);
    }
}
