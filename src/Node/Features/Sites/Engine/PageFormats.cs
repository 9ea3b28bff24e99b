using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The format versions of a <see cref="SitePage"/>, the response in which one site sends its changes to another, and
/// which of them a site accepts.
/// </summary>
/// <remarks>
/// A cluster's state version is the newest format of log entries that it may write. That decides its page format: 4
/// allows the first, 5 the second, and so on. The logic that merges rows (the merge rules) has versions with the same
/// numbers as the page formats.
/// </remarks>
internal static class PageFormats
{
    /// <summary>The original format, which every site accepts.</summary>
    public const byte First = 1;

    /// <summary>
    /// Adds the expiries of rows, merged rows with branches, and hashes for comparisons. A site accepts it from state
    /// version 5 on.
    /// </summary>
    public const byte Second = 2;

    /// <summary>
    /// Adds expiries that refer to clients' leases, and deltas on request. A site accepts it from state version 6 on.
    /// </summary>
    public const byte Third = 3;

    /// <summary>
    /// Lets a row's version vector omit the writer ids that are no longer in use. A site accepts it from state version
    /// 7 on.
    /// </summary>
    public const byte Fourth = 4;

    /// <summary>Says that the site heeds the failovers in a head. A site accepts it from state version 8 on.</summary>
    public const byte Fifth = 5;

    /// <summary>Adds the receipts of writes with idempotency keys. A site accepts it from state version 9 on.</summary>
    public const byte Sixth = 6;

    /// <summary>Adds the values of expired writes. A site accepts it from state version 10 on.</summary>
    public const byte Seventh = 7;

    /// <summary>The last format that came with new merge rules.</summary>
    public const byte OfNewestRules = Fourth;

    // State versions are numbers of entry formats. These are 5, 6 and 7.
    private const int StateVersionOfSecond = EntryFormats.OfSharedExpiry;
    private const int StateVersionOfThird = EntryFormats.OfHeldVersions;
    private const int StateVersionOfFourth = EntryFormats.OfFoldedOrigins;

    /// <summary>
    /// The newest page format that a cluster with this state version accepts. It depends on the state version, and not
    /// on the version of the running programs. Otherwise applying another site's page could need a newer entry format,
    /// which would raise the state version here, and prevent a downgrade.
    /// </summary>
    public static byte OfNode(int stateVersion) =>
        stateVersion switch
        {
            >= EntryFormats.OfLateErasure => Seventh,
            EntryFormats.OfReceipts => Sixth,
            EntryFormats.OfFailovers => Fifth,
            StateVersionOfFourth => Fourth,
            StateVersionOfThird => Third,
            StateVersionOfSecond => Second,
            _ => First,
        };

    /// <summary>
    /// Whether this site accepts writes whose times are in the future. It does if all sites accept the third format.
    /// </summary>
    /// <remarks>
    /// After it has accepted such a write, its own later writes of that row get future times too. The link of a site
    /// with an older format would stall at them.
    /// </remarks>
    public static bool AcceptsFutureTimes(IRowReader rows)
    {
        var (self, others) = SiteRow.ReadAll(rows);
        return self?.Format >= Third && others.All(static site => site.Format >= Third);
    }

    /// <summary>
    /// The newest format that all these sites accept. A site that has never responded counts as accepting only the
    /// first, and so does this cluster if it is not a site yet.
    /// </summary>
    /// <param name="sites">The sites of a table, with this one or without.</param>
    public static byte OfAll(IRowReader rows, IEnumerable<string> sites) =>
        OwnSite.Read(rows) is { } self
            ? sites
                .Where(site => site != self.Name)
                .Select(site => SiteRow.Read(rows, site)?.Format ?? First)
                .Append(self.Format)
                .Min()
            : First;
}
