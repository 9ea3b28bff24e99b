namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Reassembles complete <see cref="SiteChange"/>s from a list that is cut into chunks at arbitrary bytes, as in a long
/// response from another site, or when it spans several log entries.
/// </summary>
public sealed class ChangeJoiner
{
    /// <summary>The start of a change whose end has not arrived yet.</summary>
    private ReadOnlyMemory<byte> _partial;

    /// <summary>Adds the next bytes.</summary>
    /// <param name="isLast">Whether the list ends here. A truncated change then fails when it is read.</param>
    /// <returns>The changes that are complete now.</returns>
    public ReadOnlyMemory<byte> Add(ReadOnlySpan<byte> bytes, bool isLast)
    {
        byte[] all = [.. _partial.Span, .. bytes];
        var completeLength = isLast ? all.Length : SiteChange.LengthOfComplete(all);
        _partial = all.AsMemory(completeLength);
        return all.AsMemory(0, completeLength);
    }
}
