namespace RaftCluster.StateMachine.Sites;

/// <summary>Makes lists of whole <see cref="SiteChange"/>s of a long list that was cut at any bytes.</summary>
public sealed class ChangeJoiner
{
    private ReadOnlyMemory<byte> _begun;

    /// <summary>Adds the next bytes.</summary>
    /// <param name="bytes">The bytes.</param>
    /// <param name="isLast">Whether the list ends here. A change that is cut short then fails when it is read.</param>
    /// <returns>The changes that are whole now.</returns>
    public ReadOnlyMemory<byte> Add(ReadOnlySpan<byte> bytes, bool isLast)
    {
        byte[] all = [.. _begun.Span, .. bytes];
        var whole = isLast ? all.Length : SiteChange.LengthOfWhole(all);
        _begun = all.AsMemory(whole);
        return all.AsMemory(0, whole);
    }
}
