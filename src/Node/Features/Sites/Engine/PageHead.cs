using System.Collections.Immutable;
using System.Text.Json.Serialization;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Identity;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The JSON that starts each <c>SitePage</c>, the response to a site that pulls another one's changes. It has the state
/// of the responding site, all as of one revision. Below, "it" is the responding site. If site A requests a page from
/// B, then <c>Revision</c> and <c>Next</c> are revisions of B, and <c>Confirmed</c> is the revision of A up to which B
/// has applied the changes.
/// </summary>
/// <param name="Site">Its name, its ids, and its page format.</param>
/// <param name="Clock">Its clock, in microseconds since 1970.</param>
/// <param name="Time">The time of its log: none of its later writes has an earlier stamp.</param>
/// <param name="Revision">Its newest revision.</param>
/// <param name="Confirmed">The revision of the requesting site up to which it has the changes.</param>
/// <param name="Tables">The tables that it shares with the requesting site.</param>
/// <param name="Next">
/// The revision to request next; 0 if the requested one is compacted. In a table copy it follows the copied revision.
/// </param>
/// <param name="Moved">
/// Whether the page's revisions changed anything but <c>$sites</c>. If not, the requesting site need not store its new
/// position. Storing a position creates a revision, so two idle sites would otherwise keep storing each other's
/// positions forever.
/// </param>
/// <param name="After">The bookmark to send back for the next page of a table copy; null at its end.</param>
internal sealed record PageHead(
    OwnSite Site,
    string Version,
    long Clock,
    long Time,
    long Revision,
    long Confirmed,
    ImmutableArray<AdvertisedTable> Tables,
    long Next = PageHead.Compacted,
    bool Moved = false,
    byte[]? After = null
)
{
    /// <summary>The value of <see cref="Next"/> that says that the requested revision is compacted.</summary>
    public const long Compacted = 0;

    /// <summary>
    /// Its transaction before the first requested one; null if not reported. If the requesting site remembers another
    /// transaction at that revision, the responding site was rolled back.
    /// </summary>
    public LinkPosition? Before { get; init; }

    /// <summary>
    /// Its transaction before <see cref="Next"/>, to compare with the next page's <c>Before</c>; null if not reported.
    /// </summary>
    public LinkPosition? Last { get; init; }

    /// <summary>
    /// The requesting site's transaction at the revision <see cref="Confirmed"/>; null if not reported. If the
    /// requesting site now has another one there, it was rolled back itself.
    /// </summary>
    [JsonPropertyName("mark")]
    public LinkPosition? ConfirmedMark { get; init; }

    /// <summary>
    /// Whether the request carried an id that the requesting site had already replaced, which shows that it was rolled
    /// back.
    /// </summary>
    public bool IsIdRetired { get; init; }

    /// <summary>
    /// The restarts of sites that it knows of (<see cref="KnownReturns"/>); null for none, or if the requesting link
    /// has had them with an earlier page.
    /// </summary>
    public ImmutableArray<OriginReturn>? Returns { get; init; }

    /// <summary>The failovers that it knows of (<see cref="KnownFailovers"/>); null for none.</summary>
    public ImmutableArray<SiteFailover>? Failovers { get; init; }

    /// <summary>The requesting site's failover to it, if a third site's has replaced that; otherwise null.</summary>
    public SiteFailover? Replaced { get; init; }

    /// <summary>The homes that it had taken from the requesting site; null unless it is ready to fail back.</summary>
    public ImmutableArray<TakenHome>? Taken { get; init; }

    /// <summary>The revision at which it last stored a <see cref="RevocationNotice"/>; 0 for never.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long Revoked { get; init; }

    /// <summary>If the request was for them: a page of its notices, which continues at <c>After</c>.</summary>
    public ImmutableArray<RevocationNotice>? Notices { get; init; }

    /// <summary>How well it can serve clients.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public SiteStanding Standing { get; init; }

    /// <summary>
    /// The text of its offer (<see cref="HandoverOffers"/>); null or empty for none. With <see cref="Gone"/>, null says
    /// that it is unchanged.
    /// </summary>
    public string? Offer { get; init; }

    /// <summary>
    /// The time of the first transaction of a page of the log that has changes; null for none, or if not reported.
    /// </summary>
    public long? FirstTime { get; init; }

    /// <summary>
    /// The size of the largest transaction, with the rows that it replaces, that its disks have space for now; null if
    /// not reported.
    /// </summary>
    public long? MaxWeight { get; init; }

    /// <summary>
    /// In the first page of a table copy: the version vector that covers all tombstones which it has removed from that
    /// table, encoded as a <c>SharedRecord</c>.
    /// </summary>
    public byte[]? Forgotten { get; init; }

    /// <summary>If the request was for a digest: a hash of the page's changes, which are then left out.</summary>
    public ulong? Digest { get; init; }

    /// <summary>
    /// Whether a client may have seen one of the page's revisions, and now waits for it at the requesting site (its
    /// session token names it). The requesting site then stores its position at once, even if the page has nothing new
    /// for it.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsAwaited { get; init; }

    /// <summary>
    /// How far it has the changes of third sites, for the tables that all three share; null for none. Its pages up to
    /// <c>Revision</c> pass those changes on.
    /// </summary>
    public ImmutableArray<SitePosition>? Relayed { get; init; }

    /// <summary>The number of the last comparison of both sites' rows that it has started.</summary>
    public long Round { get; init; }

    /// <summary>What its last comparison found; null for none.</summary>
    public ComparedRows? Compared { get; init; }

    /// <summary>
    /// The tables that it shares only with other sites than the requesting one. When a table disappears from
    /// <see cref="Tables"/>, this tells why. If the table is here, the requesting site was removed from it. If not, the
    /// responding site has left it.
    /// </summary>
    [JsonPropertyName("without")]
    public ImmutableArray<OtherSharing>? SharedWithOthersOnly { get; init; }

    /// <summary>
    /// The tables that it has copied from the requesting site, and no longer shares; null for none. For example, B
    /// copies <c>orders</c> from A, and leaves it before A has copied it from B. A notices a table that disappears from
    /// <see cref="Tables"/> only if it has copied that table, so it needs this list to learn that B has left.
    /// </summary>
    [JsonPropertyName("left")]
    public ImmutableArray<LeftTable>? LeftTables { get; init; }

    /// <summary>
    /// The id of its list of tables, for <see cref="TableLists"/>; null when the requesting site caches none.
    /// </summary>
    /// <remarks>
    /// The next request sends the id back, so that its page needs to carry only the tables that have changed.
    /// </remarks>
    public ulong? List { get; init; }

    /// <summary>
    /// The names of the tables that were removed since the list that the requesting site has cached. If it is not null,
    /// <see cref="Tables"/> holds only those that have changed.
    /// </summary>
    public ImmutableArray<string>? Gone { get; init; }
}

/// <summary>
/// Identifies a shared table without its name, by the id (base) that a site drew when it started to share it. A head
/// uses it for the tables that are not shared with the requesting site, which need not learn their names.
/// <see cref="TableLineage"/> uses it for the tables that a site has left.
/// </summary>
/// <param name="Base">That id.</param>
/// <param name="Edition">The counter of the changes to its definition.</param>
internal sealed record OtherSharing(ulong Base, long Edition);

/// <summary>A table that a site has left.</summary>
/// <param name="RequesterBase">The id (base origin) of its sharing at the requesting site.</param>
internal sealed record LeftTable(string Name, [property: JsonPropertyName("base")] ulong RequesterBase)
{
    /// <summary>Whether a client there ended the sharing by omitting <c>sites</c>. It only causes a warning.</summary>
    [JsonPropertyName("implied")]
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsImplied { get; init; }
}
