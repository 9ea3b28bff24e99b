namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// When a store last changed what concerns other sites. Each revision is published before the view that has it.
/// </summary>
/// <param name="Opened">The revision at which the store was opened. It knows nothing of earlier changes.</param>
/// <param name="Shared">The last revision since then with a change that <see cref="IsShared"/>; 0 for none.</param>
/// <param name="Links">A revision after which neither a site's row nor a table's definition has changed.</param>
public readonly record struct SiteRevisions(long Opened, long Shared, long Links)
{
    /// <summary>
    /// Whether a session that has seen this change must wait for it at another site: it changes a shared row, a table's
    /// definition, or this site's identity.
    /// </summary>
    public static bool IsShared(ReadOnlySpan<byte> table, ReadOnlySpan<byte> key) =>
        table.SequenceEqual("$versions"u8)
        || table.SequenceEqual("$tables"u8)
        || (table.SequenceEqual("$sites"u8) && key.SequenceEqual(SharedRows.LocalSiteKey));
}
