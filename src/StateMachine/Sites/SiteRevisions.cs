namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// The last revisions at which the row store changed something that concerns other sites. Session tokens are made and
/// checked with them, without reading any rows. The store updates these numbers before readers can see the change, so
/// they never lag behind a read.
/// </summary>
/// <param name="Opened">The revision at which the store was opened. It knows nothing of earlier changes.</param>
/// <param name="Shared">The last revision since then with a change that <see cref="IsShared"/>; 0 for none.</param>
/// <param name="Links">
/// A revision after which no row of <c>$sites</c> and no table's definition has changed. A cache of those rows is
/// current if it was read at this revision or later.
/// </param>
public readonly record struct SiteRevisions(long Opened, long Shared, long Links)
{
    /// <summary>A revision after which nothing in this site's offers (<see cref="Handover"/>) has changed.</summary>
    public long Offers { get; init; }

    /// <summary>A revision after which no definition and no guard of a shared table has changed.</summary>
    public long Guards { get; init; }

    /// <summary>
    /// Whether a client that has seen this change, and moves to another site, must wait for it there. That holds for a
    /// shared row's metadata in <c>$versions</c>, a table's definition, and this site's identity.
    /// </summary>
    public static bool IsShared(ReadOnlySpan<byte> table, ReadOnlySpan<byte> key) =>
        table.SequenceEqual("$versions"u8)
        || table.SequenceEqual("$tables"u8)
        || (table.SequenceEqual("$sites"u8) && key.SequenceEqual(SharedRows.LocalSiteKey));
}
