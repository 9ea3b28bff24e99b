using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Another site (a cluster that shares tables with this one), as stored in its row in <c>$sites</c>: its addresses, and
/// how far the link has replicated it.
/// <para>
/// Example: at site A, the row of B has <c>Position</c> 120 and <c>Confirmed</c> 80. So A has applied the changes of
/// B up to revision 120 of B, and B has applied those of A up to revision 80 of A.
/// </para>
/// </summary>
/// <param name="Urls">The HTTP APIs of its nodes.</param>
/// <param name="Position">The revision of that cluster up to which its changes are here.</param>
/// <param name="Copied">
/// The tables whose initial copy is complete, so that the link applies their changes. If the link has stopped applying
/// a table's changes, its entry stays, with <c>LocalBase</c> 0.
/// </param>
/// <param name="Id">The id of the history in which <c>Position</c> counts; 0 before its first response.</param>
/// <param name="FirstId">
/// 0 before its first response. A restore changes <c>Id</c> and keeps this, so a different value means another cluster
/// of the same name.
/// </param>
/// <param name="Confirmed">The revision of this cluster up to which it has confirmed the changes.</param>
/// <param name="Format">
/// The format of pages (the responses to a link) that it has last reported. A new site is assumed to have the current
/// one.
/// </param>
internal sealed record SiteRow(
    ImmutableArray<Uri> Urls,
    long Position,
    ImmutableArray<CopiedTable> Copied,
    ulong Id = 0,
    [property: JsonPropertyName("lineage")] ulong FirstId = 0,
    long Confirmed = 0,
    byte Format = SiteFormat.Unstated
)
{
    private const int MaximumFormerIds = 16;
    private const string RemovalPrefix = "$removed/";

    /// <summary>A longer list <see cref="Copied"/> moves to a separate row.</summary>
    private const int MaxCopiedTablesInRow = 4;

    /// <summary>
    /// Identifies the other site's transaction at the revision <c>Position</c>; null if that site has not reported it.
    /// If that site later has a different transaction at this revision, it was rolled back.
    /// </summary>
    public LinkPosition? Mark { get; init; }

    /// <summary>The last <see cref="OwnSite.Run"/> that its addresses have reported; null for none.</summary>
    public ulong? Run { get; init; }

    /// <summary>
    /// The last <see cref="Mark"/> before the other site fell idle; null unless it is idle. An idle site still stores
    /// its own links' positions, so its mark keeps rising. If this site reported that mark to third sites, they would
    /// store it, and the sites would keep each other writing forever. So this value is reported instead.
    /// </summary>
    public LinkPosition? IdleSince { get; init; }

    /// <summary>
    /// How far the other site had replicated third sites; null for none. It passes their changes on, so those have
    /// arrived here too, for the tables in <c>Copied</c>.
    /// </summary>
    public ImmutableArray<SitePosition>? Relayed { get; init; }

    /// <summary>The tables that it offers although they don't list it here; null for none.</summary>
    public UnlistedTables? Unlisted { get; init; }

    /// <summary>The number of the last comparison of both sites' rows that has started.</summary>
    public long Round { get; init; }

    /// <summary>What the last comparison with it found; null for none.</summary>
    public ComparedRows? Compared { get; init; }

    /// <summary>
    /// Its most recent ids before <see cref="Id"/>; null for none. Only a site that was rolled back uses one again.
    /// </summary>
    public ImmutableArray<ulong>? FormerIds { get; init; }

    /// <summary>
    /// When the link last found a gap while shared rows had deadlines, in microseconds since 1970. A gap means that the
    /// other site had compacted changes before they arrived here. The tables are then copied again, but a row that
    /// was changed and then expired at an outdated site can't be recovered, so <c>SiteWarnings</c> reports it.
    /// Null if there was no such gap, or an operator has dismissed the warning with <c>raftctl site name</c>.
    /// </summary>
    public long? GapTime { get; init; }

    /// <summary>
    /// When the link last found changes of a definition that may be discarded, in microseconds since 1970.
    /// Null for never, or once an operator has dismissed the warning.
    /// </summary>
    public long? OverruledTime { get; init; }

    /// <summary>
    /// Whether this cluster must not talk to that site until an operator permits it. That is set after a restore, or if
    /// a merge could discard local writes (<see cref="OwnSite.HasStrandedWrites"/>).
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsSuspended { get; init; }

    /// <summary>
    /// Whether an unfinished copy brings missing rows. A new leader's copy begins with rows that it has.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsFilling { get; init; }

    /// <summary>Its name: the row's key.</summary>
    [JsonIgnore]
    public string Name { get; set; } = "";

    /// <summary>The row's revision; 0 for a new site.</summary>
    [JsonIgnore]
    public long Revision { get; set; }

    /// <summary>
    /// Whether <see cref="Copied"/> is stored in a separate row. The link rewrites the site's row with each new
    /// position, and would otherwise write a long, unchanged list each time. Once true, it stays so.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsCopiedApart { get; set; }

    /// <summary>Whether that site must be upgraded before it can exchange rows with this one.</summary>
    [JsonIgnore]
    public bool IsOutdated => Format < SiteFormat.Current;

    /// <summary>The separately stored list as it was read, so that it is written only when it has changed.</summary>
    private ImmutableArray<CopiedTable> CopiedAsStored { get; init; } = [];

    /// <summary>
    /// The key of the row that holds <see cref="Copied"/> if that is stored separately. It is no valid site name.
    /// </summary>
    public static byte[] KeyOfCopiedList(string name) => Encoding.UTF8.GetBytes($"$copied/{name}");

    /// <summary>The key of the row that records a site's removal, for the sessions that still come from it.</summary>
    public static byte[] KeyOfRemoval(string name) => Encoding.UTF8.GetBytes(RemovalPrefix + name);

    /// <summary>The names of the sites that have ever been removed.</summary>
    public static IEnumerable<string> ReadRemoved(IRowReader rows) =>
        rows.Range(SystemTables.Sites, KeyRange.Prefix(KeyOfRemoval("")), rows.Position.Revision)
            .Select(static row => Encoding.UTF8.GetString(row.Key.Span[RemovalPrefix.Length..]));

    /// <summary>Reads all sites. Rows whose keys start with <c>$</c> are not those of other sites.</summary>
    /// <returns>This cluster's identity, null while it has none; and the other sites.</returns>
    public static (OwnSite? Own, ImmutableArray<SiteRow> Others) ReadAll(IRowReader rows) =>
        (
            OwnSite.Read(rows),
            [
                .. rows.Range(SystemTables.Sites, KeyRange.All, rows.Position.Revision)
                    .Where(static row => row.Key.Span[0] != '$')
                    .Select(row => Of(rows, row)),
            ]
        );

    public static SiteRow? Read(IRowReader rows, string name) =>
        rows.Get(SystemTables.Sites, Encoding.UTF8.GetBytes(name), rows.Position.Revision) is { } row
            ? Of(rows, row)
            : null;

    /// <summary>
    /// Whether a table's initial copy from that site is complete. A copy no longer counts if the table was unshared and
    /// shared again since. <c>LocalBase</c> is the id of the local sharing at the time of the copy, and <c>Base</c> the
    /// id of the current one.
    /// </summary>
    public bool HasCopyOf(Table table) => Copied.Any(copy => copy.LocalBase == table.Definition.Sharing.Base);

    /// <summary>Whether the site has used this id earlier, and has since replaced it.</summary>
    public bool HasRetired(ulong id) => id != Id && FormerIds?.Contains(id) == true;

    /// <summary>Returns a copy with the site's current id, and remembers the former one.</summary>
    public SiteRow WithId(ulong id)
    {
        var replacesKnownId = Id != 0 && Id != id;
        if (!replacesKnownId)
        {
            return this with { Id = id };
        }

        return this with
        {
            Id = id,
            FormerIds = [.. (FormerIds ?? []).Append(Id).TakeLast(MaximumFormerIds)],
        };
    }

    /// <summary>
    /// Returns the operation that writes its row. It leaves a separately stored list as it is, so a caller that has
    /// changed <see cref="Copied"/> must use <see cref="ToPuts"/>.
    /// </summary>
    public Operation ToPut() =>
        new Operation.Put(
            SystemTables.Sites,
            Encoding.UTF8.GetBytes(Name),
            JsonSerializer.SerializeToUtf8Bytes(
                IsCopiedApart ? this with { Copied = [] } : this,
                SiteJson.Default.SiteRow
            ),
            SystemTables.ContentType
        );

    /// <summary>Returns the operations that write its row, and the separate list if that has changed.</summary>
    /// <returns>The site as it is stored then, and the writes.</returns>
    public (SiteRow Site, Operation[] Puts) ToPuts()
    {
        var fitsIntoRow = !IsCopiedApart && Copied.Length <= MaxCopiedTablesInRow;
        if (fitsIntoRow || IsSeparateListCurrent())
        {
            return (this, [ToPut()]);
        }

        var site = this with { IsCopiedApart = true, CopiedAsStored = Copied };
        var list = JsonSerializer.SerializeToUtf8Bytes(Copied, SiteJson.Default.CopiedTables);
        return (
            site,
            [site.ToPut(), new Operation.Put(SystemTables.Sites, KeyOfCopiedList(Name), list, SystemTables.ContentType)]
        );
    }

    /// <summary>
    /// The condition that neither another leader nor an operator has written the row since it was read.
    /// </summary>
    public Condition Unchanged() =>
        Condition.OnNumber(
            SystemTables.Sites,
            Encoding.UTF8.GetBytes(Name),
            ConditionSubject.Revision,
            Comparison.Equal,
            Revision
        );

    /// <summary>Whether the separate row already holds <see cref="Copied"/>.</summary>
    private bool IsSeparateListCurrent() => IsCopiedApart && Copied.SequenceEqual(CopiedAsStored);

    /// <summary>Decodes a site's row, and adds its list of copied tables if that is stored separately.</summary>
    private static SiteRow Of(IRowReader rows, Row row)
    {
        var site = JsonSerializer.Deserialize(row.Value.Span, SiteJson.Default.SiteRow)! with
        {
            Name = Encoding.UTF8.GetString(row.Key.Span),
            Revision = row.Revision,
        };
        if (!site.IsCopiedApart)
        {
            return site;
        }

        // Without the list, no table counts as copied, so all are copied again.
        if (rows.Get(SystemTables.Sites, KeyOfCopiedList(site.Name), rows.Position.Revision) is not { } list)
        {
            return site;
        }

        var copied = CopiedLists.Parse(site.Name, list.Value);
        return site with { Copied = copied, CopiedAsStored = copied };
    }
}
