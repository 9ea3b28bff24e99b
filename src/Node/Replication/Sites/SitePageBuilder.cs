using System.Buffers;
using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Builds one page for a site that has requested it. This file builds the head and encodes records. The changes come
/// from one of two sources: <c>SitePageBuilder.Log.cs</c> reads the change log from a revision on, and
/// <c>SitePageBuilder.Copy.cs</c> reads a table at one revision, for an initial copy or a comparison.
/// </summary>
internal sealed partial class SitePageBuilder
{
    /// <summary>The usual length of a page's changes.</summary>
    private const int MaxBytes = 1 << 20;

    /// <summary>A page ends after scanning this many rows or revisions, even if none of them is for the site.</summary>
    private const int MaxScanned = 20_000;

    /// <summary>
    /// A page ends after reading this many bytes of records, so that the site gets a response before it times out.
    /// </summary>
    private const int MaxReadBytes = 64 << 20;

    private readonly ulong _requesterId;

    /// <summary>The tables that are shared with the requesting site.</summary>
    private readonly Dictionary<string, Table> _tables;

    private readonly PageHead _head;
    private readonly ArrayBufferWriter<byte> _changes = new();
    private IRowReader _rows;
    private long _bytesRead;
    private int _changeCount;

    /// <param name="rows">A read view.</param>
    /// <param name="definitions">Finds tables.</param>
    /// <param name="self">This cluster.</param>
    /// <param name="site">The requesting site.</param>
    /// <param name="requesterId">Its current id.</param>
    /// <param name="clock">The cluster's clock.</param>
    public SitePageBuilder(
        IRowReader rows,
        Definitions definitions,
        OwnSite self,
        SiteRow site,
        ulong requesterId,
        TimeProvider clock
    )
    {
        _rows = rows;
        _requesterId = requesterId;
        var byIsSharedWithRequester = SharedTables(rows, definitions)
            .ToLookup(table => table.Definition.Sites.Contains(site.Name));
        _tables = byIsSharedWithRequester[true].ToDictionary(static table => table.Name, StringComparer.Ordinal);
        // If the requesting site has a new id, it was restored, and what was stored about its old history is void.
        site = site.Id == requesterId ? site : site with { Position = 0, Copied = [], Mark = null };
        _head = BuildHead(self, site, byIsSharedWithRequester[false], clock);
    }

    /// <summary>
    /// The newest of <see cref="PageFormats"/> that the requesting site accepts. The second adds deadlines and merged
    /// rows with branches, and the third adds clients' leases.
    /// </summary>
    public byte Format { get; init; } = PageFormats.First;

    /// <summary>The oldest of <see cref="PageFormats"/> that can hold the page's changes.</summary>
    public byte RequiredFormat { get; private set; } = PageFormats.First;

    /// <summary>A clock's time in microseconds since 1970.</summary>
    public static long Now(TimeProvider clock) => UnixTime.ToMicroseconds(clock.GetUtcNow());

    /// <summary>All shared tables.</summary>
    public static IEnumerable<Table> SharedTables(IRowReader rows, Definitions definitions) =>
        rows.Range(SystemTables.Tables, KeyRange.All, rows.Position.Revision)
            .Select(row => definitions.Of(Encoding.UTF8.GetString(row.Key.Span), row))
            .Where(static table => !table.Definition.Sites.IsEmpty);

    /// <summary>The part of the head that does not depend on which changes the page has.</summary>
    private PageHead BuildHead(OwnSite self, SiteRow site, IEnumerable<Table> sharedWithOthersOnly, TimeProvider clock)
    {
        var remoteBases = site.Copied.ToDictionary(static copy => (copy.Table, copy.Here), static copy => copy.There);
        var lineageOf = TableLineage.TextsOf(_rows, _tables.Count);
        return new PageHead(
            self,
            Product.Version,
            Now(clock),
            _rows.Position.Time,
            _rows.Position.Revision,
            Confirmed: site.Position,
            Tables: AdvertiseTables(remoteBases, lineageOf)
        )
        {
            // These two let the requesting site detect that it was rolled back: its transaction at the confirmed
            // revision, as it was received here, and whether it uses an id that it had already replaced.
            Mark = site.Mark?.Revision == site.Position ? site.Mark : null,
            IsIdRetired = site.HasRetired(_requesterId),
            // The number of the last comparison that this site has started, and what the last finished one found.
            Round = site.Round,
            Compared = site.Compared,
            // These two tell the requesting site why a table is missing: this site shares it without the requester,
            // or has left it.
            Without =
            [
                .. sharedWithOthersOnly.Select(static table => new OtherSharing(
                    table.Definition.Sharing.Base,
                    table.Definition.Sharing.Edition
                )),
            ],
            Left = Departures.FindLeft(
                site,
                [.. _tables.Keys, .. sharedWithOthersOnly.Select(static table => table.Name)]
            ),
        };
    }

    /// <summary>Describes the tables that are shared with the requesting site.</summary>
    /// <param name="remoteBases">
    /// For a table and its local base origin, the base origin of the requesting site's sharing that was copied into it.
    /// </param>
    /// <param name="lineageOf">Returns the text of a table's lineage.</param>
    private ImmutableArray<AdvertisedTable> AdvertiseTables(
        Dictionary<(string Table, ulong LocalBase), ulong> remoteBases,
        Func<string, string?> lineageOf
    ) =>
        [
            .. _tables.Values.Select(table => new AdvertisedTable(
                table.Name,
                AdvertisedTable.TextOf(table.Definition),
                table.Revision,
                Follows: remoteBases.GetValueOrDefault((table.Name, table.Definition.Sharing.Base))
            )
            {
                Lineage = lineageOf(table.Name),
            }),
        ];

    private SitePage PageOf(PageHead head) => new(head, _changes.WrittenMemory) { Format = RequiredFormat };

    /// <summary>Adds a record to the page, in the form that the requesting site's page format allows.</summary>
    private void Add(SiteChangeKind kind, Table table, SharedRecord record)
    {
        // A record without versions has nothing to send.
        if (record.Versions.Newest is null)
        {
            return;
        }

        // A merged row with branches can't be expressed in the first format. The page is then marked as the second,
        // and a site that reads only the first stalls at it until it is upgraded.
        if (record.Versions.Merged is { IsBranched: true })
        {
            RequiredFormat = PageFormats.Second;
        }

        // Remove the expiries that the site can't read. It keeps such a row until the expiry arrives as a delete.
        record = Format switch
        {
            PageFormats.First => record with { Expiries = Expiries.None },
            PageFormats.Second => record with { Expiries = record.Expiries.WithoutClientLeases() },
            _ => record,
        };
        // The list of agreed versions is local bookkeeping, and a receiver rejects a record that has one.
        record = record.Agreed.IsEmpty ? record : record with { Agreed = [] };
        new SiteChange(kind, table.Name, record.ToArray()).WriteTo(_changes);
        _changeCount++;
    }

    /// <summary>
    /// Adds a row's expiry from its lease, if its record has none. That is so for rows from before the table was
    /// shared, or before this site replicated expiries.
    /// </summary>
    private SharedRecord WithExpiryFromLease(SharedRecord record, Row? row, long revision)
    {
        var self = _head.Site;
        var replicatesDeadlines = self.Format >= PageFormats.Second;
        if (row is not { Lease: > 0 } || !replicatesDeadlines)
        {
            return record;
        }

        var hasExpiry = !record.Expiries.OfRow(record.Versions).IsNever;
        if (hasExpiry || _rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(row.Lease), revision) is not { } stored)
        {
            return record;
        }

        var lease = LeaseRecord.Read(stored.Value.Span);
        var expiries = record.Expiries.With(
            record.Versions.Newest!.Stamp,
            ExpiryLeases.ExpiryOf(row.Lease, lease, _head.Clock)
        );
        var replicatesClientLeases = self.Format >= PageFormats.Third;
        if (replicatesClientLeases)
        {
            expiries = expiries.WithRow(record.Versions, ExpiryLeases.OfClientLease(self.Name, row.Lease, lease));
        }

        return record with
        {
            Expiries = expiries,
        };
    }
}
