using System.Buffers;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Builds one page, the response to another site that pulls this one's changes: a head with this site's state, and a
/// list of changes. A change usually has a record: a row's value with its versions and expiries. This class is the
/// counterpart of <see cref="SiteLink"/>, and <c>SiteChanges</c> creates one for each request. This file builds the
/// head, and appends records. The records come from one of two sources.
/// <c>SitePageBuilder.Log.cs</c> reads the change log from a revision on, and <c>SitePageBuilder.Changes.cs</c> selects
/// what to send of it. <see cref="TablePageReader"/> reads a table at one revision, for an initial copy or a
/// comparison.
/// </summary>
internal sealed partial class SitePageBuilder
{
    /// <summary>The usual length of a page's changes.</summary>
    public const int MaxBytes = 1 << 20;

    /// <summary>A page ends after scanning this many rows or revisions, even if none of them is for the site.</summary>
    public const int MaxScanned = 20_000;

    /// <summary>
    /// A page ends after reading this many bytes of records, so that the site gets a response before it times out.
    /// </summary>
    public const int MaxReadBytes = 64 << 20;

    private readonly ulong _requesterId;

    /// <summary>The tables that are shared with the requesting site.</summary>
    private readonly Dictionary<string, Table> _tables;

    private readonly ArrayBufferWriter<byte> _changes = new();

    /// <summary>The caller's read view. <see cref="ReadRest"/> replaces it with a new one for each chunk.</summary>
    private IRowReader _rows;

    private long _bytesRead;
    private int _changeCount;

    /// <summary>How much shorter the buffered changes are because some of them are deltas.</summary>
    private long _savedBytes;

    /// <param name="requester">The local row about the requesting site: how far this site has replicated it.</param>
    /// <param name="requesterId">The id that the requesting site has sent with its request.</param>
    public SitePageBuilder(
        IRowReader rows,
        Definitions definitions,
        OwnSite self,
        SiteRow requester,
        ulong requesterId,
        TimeProvider clock
    )
    {
        _rows = rows;
        _requesterId = requesterId;

        // A requesting site with a new id was restored, and the stored position refers to its old history. So the head
        // confirms none of its revisions, and reports no table as copied.
        var hasNewId = requester.Id != requesterId;
        var pulled = hasNewId ? requester with { Position = 0, Copied = [], Mark = null } : requester;
        var advertisement = Advertisement.For(rows, definitions, pulled);
        _tables = advertisement.ByName;
        Head = BuildHead(self, pulled, advertisement, clock);
    }

    /// <summary>The part of the head that does not depend on which changes the page has.</summary>
    public PageHead Head { get; }

    /// <summary>The length of the buffered changes.</summary>
    public int Length => _changes.WrittenCount;

    /// <summary>Whether a page of the log may have a <see cref="RecordDelta"/> in place of a record.</summary>
    public bool SendsDeltas { get; init; }

    /// <summary>
    /// Whether a page of the log also has the records that came from the requesting site. That site asks for this echo
    /// after a break, in case it has lost them in a rollback.
    /// </summary>
    public bool SendsEcho { get; init; }

    /// <summary>
    /// The length of the buffered changes once the site has expanded the deltas. The limits of a page apply to this,
    /// because it decides the work and the memory at both sites.
    /// </summary>
    private long ExpandedLength => _changes.WrittenCount + _savedBytes;

    /// <summary>A clock's time in microseconds since 1970.</summary>
    public static long Now(TimeProvider clock) => UnixTime.ToMicroseconds(clock.GetUtcNow());

    /// <summary>Reads a page with a <see cref="TablePageReader"/>.</summary>
    /// <param name="after">The bookmark at which the previous page ended; empty for the first.</param>
    /// <param name="withLost">Whether the table's lost versions follow its rows. A comparison needs none.</param>
    /// <returns>Null when the table is not shared with the site.</returns>
    public SitePage? ReadTablePage(string name, long revision, byte[] after, bool withLost = true) =>
        _tables.TryGetValue(name, out var table)
            ? new TablePageReader(_rows, table, revision, this).Read(after, withLost)
            : null;

    /// <param name="pulled">How far this site has replicated the requester: the direction opposite to the page.</param>
    private PageHead BuildHead(OwnSite self, SiteRow pulled, Advertisement advertisement, TimeProvider clock)
    {
        // A mark identifies the requester's transaction at one revision. That of any other revision is of no use.
        var confirmedMark = pulled.Mark?.Revision == pulled.Position ? pulled.Mark : null;
        var failovers = KnownFailovers.Read(_rows);
        return new PageHead(
            Site: self,
            Version: Product.Version,
            Clock: Now(clock),
            Time: _rows.Position.Time,
            Revision: _rows.Position.Revision,
            Confirmed: pulled.Position,
            Tables: advertisement.Tables
        )
        {
            // By these two, the requester detects that it was rolled back.
            ConfirmedMark = confirmedMark,
            IsIdRetired = pulled.HasRetired(_requesterId),
            // The number of the last comparison that this site has started, and what the last finished one found.
            Round = pulled.Round,
            Compared = pulled.Compared,
            Failovers = failovers.All.IsEmpty ? null : failovers.All,
            Replaced = failovers.Replaced?.FirstOrDefault(one => one.Site == pulled.Name),
            Taken = failovers.TakenBeforeFailback(self.Name, pulled.Name),
            Standing = StandingRow.Read(_rows),
            Revoked = RevocationNotice.LastRevision(_rows),
            // How far this site has the changes of third sites, which its pages pass on.
            Relayed = advertisement.HasThirdSites ? SiteProgress.RelayedTo(pulled.Name, _rows, _tables.Values) : null,
            // These two tell the requester why a table is missing from Tables.
            SharedWithOthersOnly = advertisement.SharedWithOthersOnly,
            LeftTables = advertisement.LeftTables,
        };
    }

    public SitePage PageOf(PageHead head) => new(head, _changes.WrittenMemory);

    /// <summary>Adds a record to the page.</summary>
    /// <param name="previous">The row's previous record, if a delta against it may be sent instead.</param>
    public void Add(SiteChangeKind kind, Table table, SharedRecord record, Row? previous = null)
    {
        // A record without versions has nothing to send.
        if (record.Versions.Newest is null)
        {
            return;
        }

        // Agreed lists the concurrent versions that a merge here dropped because they had the same value. That is local
        // bookkeeping, and a receiver rejects a record that has it.
        record = record.Agreed.IsEmpty ? record : record with { Agreed = [] };
        var change = new SiteChange(kind, table.Name, record.ToArray());
        if (previous is not null && RecordDelta.Encode(change.Record, previous.Value) is { } delta)
        {
            _savedBytes += change.Record.Length - delta.Length;
            change = new SiteChange(SiteChangeKind.Delta, table.Name, delta);
        }

        change.WriteTo(_changes);
        _changeCount++;
    }

    /// <summary>
    /// Adds a row's expiry from its lease, if its record has none. That is so for rows from before the table was
    /// shared, or before this site replicated expiries. <c>row</c> is the row as of <c>revision</c>; null if deleted.
    /// </summary>
    public SharedRecord WithExpiryFromLease(SharedRecord record, Row? row, long revision)
    {
        // Lease is 0 for a row without one.
        if (row is not { Lease: > 0 })
        {
            return record;
        }

        var hasExpiry = !record.Expiries.OfRow(record.Versions).IsNever;
        if (hasExpiry || _rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(row.Lease), revision) is not { } stored)
        {
            return record;
        }

        var lease = LeaseRecord.Read(stored.Value.Span);
        var expiries = record.Expiries;
        if (lease.Implicit)
        {
            // The lease came with a put with a TTL, so its deadline belongs to that one write.
            var deadline = ExpiryLeases.ExpiryToSend(row.Lease, lease, now: Head.Clock);
            expiries = expiries.With(record.Versions.Newest!.Stamp, deadline);
        }
        else
        {
            // A client's lease ends the whole row, so every write that is a part of a merged row gets its expiry.
            var endOfClientLease = ExpiryLeases.OfClientLease(Head.Site.Name, row.Lease, lease);
            expiries = expiries.WithRow(record.Versions, endOfClientLease);
        }

        return record with
        {
            Expiries = expiries,
        };
    }
}
