using System.Buffers;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Builds one page of changes for another site: either from the change log (<see cref="Follow"/>), or from a table at
/// one revision, for an initial copy. The site gets every transaction on the tables that both share, in this cluster's
/// order, including those that came from third sites. So each transaction arrives after everything that its writer had
/// seen, whichever link delivers it first. The changes are read from the rows' records in <c>$versions</c>, and from
/// the versions that lost a conflict in <c>$conflicts</c>. The keys of both start with the table's name and a zero
/// byte.
/// </summary>
internal sealed class SitePageBuilder
{
    private const int MaxBytes = 1 << 20;

    /// <summary>
    /// A page ends with the transaction that brings it to this many changes, because the site applies it in one entry.
    /// </summary>
    private const int MaxChanges = 4000;

    /// <summary>A page ends after scanning this many rows or revisions, even if none of them is for the site.</summary>
    private const int MaxScanned = 20_000;

    /// <summary>
    /// A page ends after reading this many bytes of records, so that the site gets a response before it times out.
    /// </summary>
    private const int MaxReadBytes = 64 << 20;

    private readonly ulong _requesterId;
    private readonly Dictionary<string, Table> _tables;
    private readonly PageHead _head;
    private readonly ArrayBufferWriter<byte> _changes = new();
    private IRowReader _rows;
    private Progress? _resumeAt;
    private bool _hasOtherThanPositions;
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
        // The shared tables, split by whether the requesting site shares them (true) or only others do (false).
        var shared = SharedTables(rows, definitions).ToLookup(table => table.Definition.Sites.Contains(site.Name));
        _tables = shared[true].ToDictionary(static table => table.Name, StringComparer.Ordinal);
        // If the requesting site has a new id, it was restored, and what was stored about its old history is void.
        site = site.Id == requesterId ? site : site with { Position = 0, Copied = [], Mark = null };
        var copies = site.Copied.ToDictionary(static copy => (copy.Table, copy.Here), static copy => copy.There);
        var lineageOf = TableLineage.TextsOf(rows, _tables.Count);
        _head = new PageHead(
            self,
            Product.Version,
            Now(clock),
            rows.Position.Time,
            rows.Position.Revision,
            site.Position,
            [
                .. _tables.Values.Select(table => new ToldTable(
                    table.Name,
                    ToldTable.TextOf(table.Definition),
                    table.Revision,
                    copies.GetValueOrDefault((table.Name, table.Definition.Sharing.Base))
                )
                {
                    Lineage = lineageOf(table.Name),
                }),
            ]
        )
        {
            Mark = site.Mark?.Revision == site.Position ? site.Mark : null,
            IsIdRetired = site.HasRetired(requesterId),
            Round = site.Round,
            Compared = site.Compared,
            Without =
            [
                .. shared[false]
                    .Select(static table => new OtherSharing(
                        table.Definition.Sharing.Base,
                        table.Definition.Sharing.Edition
                    )),
            ],
            Left = Departures.FindLeft(site, [.. _tables.Keys, .. shared[false].Select(static table => table.Name)]),
        };
    }

    /// <summary>
    /// The stages of a table copy: rows, tombstones, and versions that lost. A position in <see cref="PageHead.After"/>
    /// is the stage's number, followed by the last key that was read.
    /// </summary>
    private enum Stage : byte
    {
        Rows,
        Tombstones,
        Lost,
    }

    /// <summary>The newest of <see cref="PageFormats"/> that the requesting site accepts.</summary>
    public byte Format { get; init; } = PageFormats.First;

    /// <summary>The oldest of <see cref="PageFormats"/> that can hold the page's changes.</summary>
    public byte RequiredFormat { get; private set; } = PageFormats.First;

    /// <summary>
    /// Whether <see cref="Follow"/> met a change of a table definition, which the site may need to know.
    /// </summary>
    public bool SawDefinitionChange { get; private set; }

    /// <summary>
    /// Whether the page's last transaction was too long for one chunk, and continues in <see cref="ReadRest"/>.
    /// </summary>
    public bool HasMoreChunks => _resumeAt is not null;

    /// <summary>A clock's time in microseconds since 1970.</summary>
    public static long Now(TimeProvider clock) => UnixTime.ToMicroseconds(clock.GetUtcNow());

    /// <summary>All shared tables.</summary>
    public static IEnumerable<Table> SharedTables(IRowReader rows, Definitions definitions) =>
        rows.Range(SystemTables.Tables, KeyRange.All, rows.Position.Revision)
            .Select(row => definitions.Of(Encoding.UTF8.GetString(row.Key.Span), row))
            .Where(static table => !table.Definition.Sites.IsEmpty);

    /// <summary>Whether a position in a copy is past all rows and tombstones.</summary>
    public static bool IsInLostVersions(byte[] after) => after is [(byte)Stage.Lost, ..];

    /// <summary>Reads transactions from a revision on. The last one may continue in <see cref="ReadRest"/>.</summary>
    public SitePage Follow(long from)
    {
        var first = HistoryMark.Of(_rows, from - 1);
        if (from < _rows.OldestRevision || from > _head.Revision)
        {
            // Nothing is new, or the history no longer reaches back to the request, which a Next of 0 reports.
            return new SitePage(
                _head with
                {
                    Next = from > _head.Revision ? from : 0,
                    Before = first,
                    Last = first,
                },
                default
            );
        }

        var next = from;
        var last = first;
        using var iterator = _rows.Changes(new ChangePosition(from));
        iterator.ShowsRanges = true;
        while (
            _changeCount < MaxChanges
            && next - from < MaxScanned
            && _changes.WrittenCount < MaxBytes
            && _bytesRead < MaxReadBytes
            && iterator.NextTransaction()
        )
        {
            Invariant.Holds(iterator.Revision >= next, "a page has its transactions once, and in the order of the log");
            _resumeAt = AddTransaction(iterator, default);
            next = iterator.Revision + 1;
            last = new HistoryMark(iterator.Revision, iterator.Time);
        }

        return PageOf(_head with { Next = next, Moved = _hasOtherThanPositions, Before = first, Last = last });
    }

    /// <summary>
    /// Reads the rest of the last transaction of <see cref="Follow"/> in chunks, each valid until the next. No read
    /// view is held between them, because the site may be slow.
    /// </summary>
    /// <exception cref="IOException">The history of that transaction was dropped meanwhile.</exception>
    public IEnumerable<ReadOnlyMemory<byte>> ReadRest(IStateMachine store)
    {
        var resumeAt = _resumeAt;
        while (resumeAt is { } from)
        {
            _changes.ResetWrittenCount();
            using (_rows = store.Read())
            {
                if (from.Position.Revision < _rows.OldestRevision)
                {
                    throw new IOException($"the history of revision {from.Position.Revision} was dropped");
                }

                using var iterator = _rows.Changes(from.Position);
                iterator.ShowsRanges = true;
                Invariant.Holds(iterator.NextTransaction(), "a revision that was read stays");
                resumeAt = AddTransaction(iterator, from);
            }

            yield return _changes.WrittenMemory;
        }
    }

    /// <summary>Reads a table as it was at a revision: its rows, its tombstones, and the versions that lost.</summary>
    /// <param name="name">The table.</param>
    /// <param name="revision">The revision, at most the view's.</param>
    /// <param name="after">The position at which the previous page ended; empty for the first.</param>
    /// <param name="withLost">False to end before the versions that lost.</param>
    /// <returns>Null when the table is not shared with the site.</returns>
    public SitePage? Copy(string name, long revision, byte[] after, bool withLost = true)
    {
        if (!_tables.TryGetValue(name, out var table))
        {
            return null;
        }

        if (revision < _rows.OldestRevision)
        {
            // The revision is compacted. The head's Next is 0, which reports that.
            return new SitePage(_head, default);
        }

        var head = _head with { Next = revision + 1, Last = HistoryMark.Of(_rows, revision) };
        var scanned = 0;
        // The first page carries the version vector that replaces the table's forgotten tombstones.
        if (after.Length == 0 && SharedRows.Forgotten(_rows, name, revision) is { Origins.IsEmpty: false } forgotten)
        {
            head = head with { Forgotten = new SharedRecord(default, RowVersions.Of(forgotten, [])).ToArray() };
        }

        var last = withLost ? Stage.Lost : Stage.Tombstones;
        for (var stage = (Stage)after.FirstOrDefault(); stage <= last; stage++, after = [])
        {
            var keys = stage == Stage.Rows ? KeyRange.All : SharedRows.KeysOf(name);
            if (after.Length > 1)
            {
                // Continue after the last key: appending a zero byte gives the next possible one. The table's name is
                // not taken from the position, so a request can't reach into another table.
                keys = keys with
                {
                    Start = (byte[])[.. stage == Stage.Rows ? [] : SharedRows.KeyOf(name, []), .. after.AsSpan(1), 0],
                };
            }

            foreach (
                var row in _rows.Range(
                    stage switch
                    {
                        Stage.Rows => name,
                        Stage.Tombstones => SystemTables.Versions,
                        _ => SystemTables.Conflicts,
                    },
                    keys,
                    revision
                )
            )
            {
                Copy(table, stage, row, revision);
                _bytesRead += stage == Stage.Tombstones ? row.Value.Length : 0;
                if (++scanned == MaxScanned || _changes.WrittenCount >= MaxBytes / 2 || _bytesRead >= MaxReadBytes)
                {
                    return PageOf(
                        head with
                        {
                            After = [(byte)stage, .. row.Key.Span[(stage == Stage.Rows ? 0 : name.Length + 1)..]],
                        }
                    );
                }
            }
        }

        return PageOf(head);
    }

    // Adds one row of a copy's stage to the page: a row with its record, a tombstone, or a version that lost.
    private void Copy(Table table, Stage stage, Row row, long revision)
    {
        switch (stage)
        {
            case Stage.Rows:
                var stored = _rows.Get(SystemTables.Versions, SharedRows.KeyOf(table.Name, row.Key.Span), revision);
                var record = SharedRows.Of(row.Key, stored?.Value, row.Value, table.Definition.Sharing.Base);
                Add(SiteChangeKind.Row, table, WithExpiryFromLease(record, row, revision));
                break;
            case Stage.Tombstones when SharedRecord.Read(row.Value) is { Versions.Newest.IsDelete: true } removed:
                Add(SiteChangeKind.Row, table, removed);
                break;
            case Stage.Lost:
                Add(SiteChangeKind.Lost, table, ConflictRecord.Read(row.Value) with { Sender = 0 });
                break;
        }
    }

    /// <summary>Adds the iterator's current transaction, until the page has twice its usual length.</summary>
    /// <returns>Where to continue; null when the transaction is complete.</returns>
    private Progress? AddTransaction(IChangeIterator iterator, Progress at)
    {
        var before = _changes.WrittenCount;
        while (_changes.WrittenCount < 2 * MaxBytes)
        {
            if (!iterator.NextChange())
            {
                // The transaction is read to its end. If it wrote rows and also dropped lost versions, a second pass
                // tells the site to drop those too. Lost versions that are removed for their age or number come without
                // a write, and each site removes them itself.
                if (
                    at is { HasRecords: true, DropsLostVersion: true, IsSecondPass: false }
                    && Format >= PageFormats.Second
                )
                {
                    iterator.Rewind();
                    at.IsSecondPass = true;
                    continue;
                }

                // End the transaction with a commit if any of its changes was sent. A position other than 0 means that
                // an earlier chunk has sent some.
                if (at.Position.Revision != 0 || _changes.WrittenCount > before)
                {
                    SiteChange.Commit.WriteTo(_changes);
                    _changeCount++;
                }

                return null;
            }

            if (at.IsSecondPass)
            {
                AddIfReplaced(iterator);
                continue;
            }

            _hasOtherThanPositions |= !iterator.Table.SequenceEqual("$sites"u8);
            SawDefinitionChange |= iterator.Table.SequenceEqual("$tables"u8);
            at.HasRecords |= iterator.Table.SequenceEqual("$versions"u8);
            at.DropsLostVersion |= DropsLostVersion(iterator);
            AddChange(iterator);
        }

        return at with
        {
            Position = iterator.Position,
        };
    }

    // Adds the iterator's current change if it writes a record or a lost version of a table that the site shares.
    private void AddChange(IChangeIterator iterator)
    {
        var isRecord = iterator.Table.SequenceEqual("$versions"u8);
        if (
            !(isRecord || iterator.Table.SequenceEqual("$conflicts"u8))
            || iterator.Kind is ChangeOperation.Delete or ChangeOperation.Clear
        )
        {
            return;
        }

        var tableNameEnd = iterator.Key.IndexOf((byte)0);
        // Skip a key without a row key (the vector of forgotten tombstones), and changes from before the table was
        // shared.
        if (
            tableNameEnd == iterator.Key.Length - 1
            || !_tables.TryGetValue(Encoding.UTF8.GetString(iterator.Key[..tableNameEnd]), out var table)
            || iterator.Revision <= table.Definition.Sharing.Since
            || iterator.ReadAfter() is not { } written
        )
        {
            return;
        }

        _bytesRead += written.Value.Length;
        if (!isRecord)
        {
            // Here Sender is the site from whose table copy the lost version came. If that is a third site, it is sent
            // as CopiedLost, which the requesting site stores even if its row has replaced that version.
            var lost = ConflictRecord.Read(written.Value);
            var isCopied = lost.Sender != 0 && lost.Sender != _requesterId && Format >= PageFormats.Second;
            Add(isCopied ? SiteChangeKind.CopiedLost : SiteChangeKind.Lost, table, lost with { Sender = 0 });
        }
        // Don't send a record back to the site from which it came.
        else if (SharedRecord.SenderOf(written.Value.Span) is var sender && (sender == 0 || sender != _requesterId))
        {
            var record = SharedRecord.Read(written.Value);
            var row = _rows.Get(table.Name, record.Key.Span, iterator.Revision);
            Add(SiteChangeKind.Row, table, WithExpiryFromLease(record.WithValue(row?.Value), row, iterator.Revision));
            // These versions were dropped for a later one with the same value. The site may have stored them as lost.
            foreach (var agreed in Format >= PageFormats.Second ? record.Agreed : [])
            {
                AddReplaced(table, record.Key, agreed);
            }
        }
    }

    private static bool DropsLostVersion(IChangeIterator iterator) =>
        iterator.Kind == ChangeOperation.Delete
        && iterator.Table.SequenceEqual("$conflicts"u8)
        && SharedRows.IsLostVersionKey(iterator.Key);

    // In the second pass: if the current change drops a lost version of a shared table, tells the site to drop it too.
    private void AddIfReplaced(IChangeIterator iterator)
    {
        if (
            DropsLostVersion(iterator)
            && _tables.TryGetValue(
                Encoding.UTF8.GetString(iterator.Key[..iterator.Key.IndexOf((byte)0)]),
                out var table
            )
            && iterator.ReadBefore() is { } dropped
            && ConflictRecord.Read(dropped.Value) is var lost
        )
        {
            AddReplaced(table, lost.Key, lost.Versions.Newest!.Stamp);
        }
    }

    // Adds a change that tells the site to drop the lost version with this stamp.
    private void AddReplaced(Table table, ReadOnlyMemory<byte> key, Stamp stamp)
    {
        var version = new RowVersion(stamp, IsDelete: true, default);
        Add(SiteChangeKind.Replaced, table, new SharedRecord(key, RowVersions.Of(VersionVector.Empty, [version])));
    }

    /// <summary>
    /// Adds a row's expiry from its lease, if its record has none. That is so for rows from before the table was
    /// shared, or before expiries were replicated (the second page format; the third adds clients' leases).
    /// </summary>
    private SharedRecord WithExpiryFromLease(SharedRecord record, Row? row, long revision)
    {
        if (
            row is not { Lease: > 0 }
            || _head.Site.Format < PageFormats.Second
            || !record.Expiries.OfRow(record.Versions).IsNever
            || _rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(row.Lease), revision) is not { } lease
        )
        {
            return record;
        }

        var found = LeaseRecord.Read(lease.Value.Span);
        var expiries = record.Expiries.With(
            record.Versions.Newest!.Stamp,
            ExpiryLeases.ExpiryOf(row.Lease, found, _head.Clock)
        );
        if (_head.Site.Format >= PageFormats.Third)
        {
            expiries = expiries.WithRow(record.Versions, ExpiryLeases.OfClientLease(_head.Site.Name, row.Lease, found));
        }

        return record with
        {
            Expiries = expiries,
        };
    }

    private SitePage PageOf(PageHead head) => new(head, _changes.WrittenMemory) { Format = RequiredFormat };

    // Adds a record to the page, in the form that the site's format allows.
    private void Add(SiteChangeKind kind, Table table, SharedRecord record)
    {
        if (record.Versions.Newest is not null)
        {
            // A merged row with branches can't be expressed in the first format. The page is then marked as the second,
            // and a site that reads only the first stalls at it until it is upgraded.
            RequiredFormat = record.Versions.Merged is { IsBranched: true } ? PageFormats.Second : RequiredFormat;
            // Remove the expiries that the site can't read. It keeps such a row until the expiry arrives as a delete.
            record = Format switch
            {
                PageFormats.First => record with { Expiries = Expiries.None },
                PageFormats.Second => record with { Expiries = record.Expiries.WithoutClientLeases() },
                _ => record,
            };
            record = record.Agreed.IsEmpty ? record : record with { Agreed = [] };
            new SiteChange(kind, table.Name, record.ToArray()).WriteTo(_changes);
            _changeCount++;
        }
    }

    /// <summary>How far a transaction was sent. The second pass sends the lost versions that it dropped.</summary>
    private record struct Progress(ChangePosition Position, bool HasRecords, bool DropsLostVersion, bool IsSecondPass);
}
