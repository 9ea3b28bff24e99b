using System.IO.Hashing;
using System.Runtime.InteropServices;
using System.Text;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

/// <summary>
/// Estimates the disk space that the transactions of one entry need. A removed or replaced row stays as history, so a
/// short transaction can cost gigabytes. The estimate for each transaction includes how much the earlier ones may have
/// grown its rows.
/// </summary>
/// <param name="rows">The rows before the entry.</param>
/// <param name="maxBytes">Counting stops above this many bytes.</param>
/// <param name="slack">
/// How many bytes the estimate may be too high. This lets a small table be counted as a whole, without looking up its
/// rows.
/// </param>
/// <remarks>
/// The caller passes each transaction to <see cref="Add(in TransactionView)"/>, and then reads <see cref="Bytes"/>.
/// Each operation comes down to one of three costs: replacing or deleting a row (<see cref="CountReplacement"/>),
/// changing a part of it (<see cref="CountRewrite"/>), or removing a range (<see cref="CountRangeRemoval"/>). All sizes
/// are in bytes, and are generous estimates.
/// <para>
/// Three terms come from tables that are shared with other sites. A version record is a second, hidden row that says
/// when and where a shared row was written. A merged row is one whose columns are merged one by one. A lost version is
/// one that lost a conflict, and is kept for inspection.
/// </para>
/// </remarks>
public sealed class EntryCost(IRowReader rows, long maxBytes, long slack = 0)
{
    /// <summary>The cost of a transaction whose operations may name any number of rows.</summary>
    public const long Unbounded = 1L << 46;

    /// <summary>
    /// The cost of each byte from another site: a merged row is stored together with its version record.
    /// </summary>
    public const int PerMergedByte = 5;

    /// <summary>The cost of rewriting the longest row with the longest version record.</summary>
    private const long MaxRewriteLength = 24 << 20;

    /// <summary>
    /// The factor by which request bytes can grow when stored, because each element of a merged row gets a stamp.
    /// </summary>
    private const int MaxGrowthFactor = 40;

    /// <summary>The overhead of one change: a tombstone, and its record in the change log.</summary>
    private const int BytesPerChange = 128;

    /// <summary>The length of the key that is generated for a put without one: a number with leading zeros.</summary>
    private const int GeneratedKeyLength = 19;

    // The bytes written to each row so far, by the hash of its name. A hash collision only raises the estimate.
    private readonly Dictionary<ulong, long> _writtenBytesByRow = [];

    // For each table that was looked at, whether its complete size has been added to the estimate.
    private readonly Dictionary<string, bool> _isCountedInFull = new(StringComparer.Ordinal);

    // False if no shared row has a version record, which saves looking them up.
    private readonly bool _hasVersionRecords = rows.SizeOf(SystemTables.Versions).Rows > 0;

    // Caches the results of IndexCostOf. Null if no table has a secondary index.
    private readonly Dictionary<string, long>? _indexCostByTable =
        rows.SizeOf(SystemTables.Indexes).Rows > 0 ? [] : null;

    // The longest value so far of a put whose key is generated. Its key is not known here, so no hash can track it.
    private long _maxValueWithGeneratedKey;

    // The part of the slack that tables which are counted in full have not used up yet.
    private long _slack = slack;

    // The sizes of rows are read from before the entry, so they miss what its earlier transactions add. For example,
    // one writes 100 bytes to a merged row, which may store 4,000, and the next moves that row into the history. So
    // from the second transaction on, written bytes count MaxGrowthFactor times. In the first they count once.
    private int _growthFactor = 1;

    /// <summary>The estimate so far. Once it exceeds the limit, it is only a lower bound.</summary>
    public long Bytes { get; private set; }

    /// <summary>What a transaction costs at most, whatever the rows are.</summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, enveloped or not.</param>
    public static long MaxCostOf(ReadOnlyMemory<byte> transaction)
    {
        var read = EntryReader.ReadInPlace(transaction);
        return read.Kind switch
        {
            CommandKind.Put or CommandKind.Delete => MaxRewriteLength,
            CommandKind.Clear => Unbounded,
            _ => Math.Min(Growth.OperationsOf(read).Sum(MaxCostOf), Unbounded),
        };
    }

    public void Add(in TransactionView transaction)
    {
        if (transaction.Kind is CommandKind.Put or CommandKind.Delete)
        {
            CountReplacement(Names.Of(transaction.Table), transaction.Key, transaction.Value.Length);
        }
        else if (transaction.Clearing is { } clearing)
        {
            CountClearing(clearing);
        }
        else
        {
            foreach (var operation in Growth.OperationsOf(transaction).TakeWhile(_ => Bytes <= maxBytes))
            {
                CountOperation(operation);
            }
        }

        _growthFactor = MaxGrowthFactor;
    }

    public void Remove(RowName row)
    {
        // A lock's row is listed with a lease too, but the end of the lease only releases the lock.
        if (row.Table != SystemTables.Locks)
        {
            CountReplacement(row.Table, row.Key.Span, writtenBytes: 0);
            Bytes += _hasVersionRecords ? ExpiredValues.LengthOf(rows, row.Table, row.Key.Span) : 0;
        }
    }

    /// <summary>
    /// The most that an operation can cost. A new definition is unbounded too, because it may end the sharing of a
    /// table (see <see cref="CountEndOfSharing"/>).
    /// </summary>
    private static long MaxCostOf(Operation operation) =>
        operation switch
        {
            Operation.DeleteRange
            or Operation.EndLeases
            or Operation.TrimLease
            or Operation.RenewExpiry
            or Operation.MergeChanges
            or Operation.Upload
            or Operation.Put { Table: SystemTables.Tables } => Unbounded,
            Operation.Get or Operation.Range => 0,
            _ => MaxRewriteLength,
        };

    /// <summary>
    /// Counts a clearing, which removes a range at once. Its rows move to the history only later, when there is free
    /// space, so they usually cost nothing now.
    /// </summary>
    private void CountClearing(Clearing clearing)
    {
        if (RangePlanner.IsShared(rows, clearing.Table))
        {
            // A shared table is cleared row by row, because other sites must receive each delete.
            CountRangeRemoval(clearing.Table, clearing.Range);
        }
        else if (clearing.DropsTable)
        {
            // The lost versions of a dropped table are removed one by one.
            CountRangeRemoval(SystemTables.Conflicts, SharedRows.KeysOf(clearing.Table));
        }
    }

    private void CountOperation(Operation operation)
    {
        switch (operation)
        {
            case Operation.Delete { Table: SystemTables.Tables or SystemTables.Tokens or SystemTables.Issuers }:
            case { Table: SystemTables.Revoked }:
            case Operation.DeleteRange { Table: SystemTables.Dropped }:
                // Dropping a table or revoking a token must work even on a full disk, and these rows are short.
                break;
            case Operation.Delete delete:
                CountReplacement(delete.Table, delete.Key.Span, writtenBytes: 0);
                break;
            case Operation.DeleteRange range:
                CountEach(range.SmallParts, part => CountRangeRemoval(range.Table, part));
                break;
            case Operation.Put { Key.IsEmpty: true } generated:
                // An empty key is generated when the put is applied. The row is new, so it replaces nothing.
                _maxValueWithGeneratedKey = Math.Max(_maxValueWithGeneratedKey, generated.Value.Length);
                Bytes += StoredLength(generated.Value.Length) + IndexCostOf(generated.Table);
                break;
            case Operation.Put { Table: SystemTables.Tables } define:
                CountReplacement(define.Table, define.Key.Span, define.Value.Length);
                CountEndOfSharing(Encoding.UTF8.GetString(define.Key.Span), define.Value.Span);
                break;
            case Operation.Put put:
                CountReplacement(put.Table, put.Key.Span, put.Value.Length);
                break;
            case Operation.Import import:
                CountReplacement(import.Table, import.Key.Span, import.Value.Length);
                break;
            case Operation.EndLeases end:
                CountEach(end.Ids.SelectMany(rows.RowsOfLease), Remove);
                break;
            case Operation.TrimLease trim:
                CountEach(trim.Rows, Remove);
                break;
            case Operation.RenewExpiry renewal:
                CountEach(rows.RowsOfLease(renewal.Lease), CountRenewal);
                break;
            case Operation.StepIndex step:
                // One step of building a secondary index, for the listed rows.
                Bytes += step.Keys.Length * IndexCostOf(step.Table);
                break;
            case Operation.FillIndex fill:
                Bytes += fill.Entries.Sum(static entry => BytesPerChange + (2L * entry.Length));
                break;
            case Operation.MergeChanges merge:
                CountChangesFromSite(merge);
                break;
            default:
                CountEach(RewritesOf(operation), row => CountRewrite(row.Table, row.Key.Span, row.WrittenBytes));
                break;
        }
    }

    /// <summary>
    /// The rows that an operation changes in part, and so stores again in full, with the bytes it adds.
    /// </summary>
    private static IEnumerable<(string Table, ReadOnlyMemory<byte> Key, int WrittenBytes)> RewritesOf(
        Operation operation
    ) =>
        operation switch
        {
            Operation.Append append => [(append.Table, append.Key, append.Value.Length)],
            // Missing has the values of columns that the row may lack, which the patch writes too.
            Operation.Patch patch => [(patch.Table, patch.Key, patch.Value.Length + patch.Missing.Length)],
            Operation.Add add =>
            [
                (add.Table, add.Key, (add.Column?.Length ?? 0) + add.Amount.Length + add.NewRow.Length),
            ],
            Operation.Rewrite rewrite => [(rewrite.Table, rewrite.Key, rewrite.Value?.Length ?? 0)],
            // MergeRow has its key only inside its record. Touches() extracts it.
            Operation.MergeRow merge => [(merge.Table, merge.Touches()[0].Start, merge.Record.Length)],
            Operation.AcquireLock acquire =>
            [
                (acquire.Table, Encoding.UTF8.GetBytes(acquire.Name), acquire.Owner.Length),
            ],
            Operation.Upload upload => upload
                .Writes.SelectMany(static write => write.Rows)
                .Select(row => (upload.Tables[row.Table].Name, row.Key, row.Value.Length)),
            _ => [],
        };

    // Stops as soon as the estimate exceeds the limit.
    private void CountEach<T>(IEnumerable<T> items, Action<T> count)
    {
        foreach (var item in items.TakeWhile(_ => Bytes <= maxBytes))
        {
            count(item);
        }
    }

    /// <summary>
    /// Counts a row that moves into the history, and the bytes that replace it. Its version record counts twice: it
    /// moves too, and the new record may retain the old content. For example, a first put of 200 bytes over an unshared
    /// row of 1,000 costs 128 + 1,000 + 200.
    /// </summary>
    private void CountReplacement(string table, ReadOnlySpan<byte> key, int writtenBytes)
    {
        // A table that is counted in full includes this row already.
        var row = TryCountInFull(table) ? 0 : LengthOfRow(table, key);
        Bytes += 2 * IndexCostOf(table);
        Bytes += BytesPerChange + row + (2 * LengthOfVersionRecord(table, key)) + AddGrowth(table, key, writtenBytes);
    }

    /// <summary>
    /// Counts a row that is written again in full, while the old version moves into the history. For example, a first
    /// patch of 10 bytes to an unshared row of 1,000 costs 128 + 2 × 1,010.
    /// </summary>
    private void CountRewrite(string table, ReadOnlySpan<byte> key, int writtenBytes)
    {
        var newLength =
            LengthOfRow(table, key) + LengthOfVersionRecord(table, key) + AddGrowth(table, key, writtenBytes);
        Bytes += BytesPerChange + (2 * (newLength + IndexCostOf(table)));
    }

    /// <summary>
    /// Counts a renewed expiry, which rewrites the row's version record. The old and the new record both need space,
    /// and the record of a merged row needs as much again in the entry's temporary files.
    /// </summary>
    private void CountRenewal(RowName row)
    {
        var key = row.Key.Span;
        var recordLength = LengthOfVersionRecord(row.Table, key) + AddGrowth(row.Table, key, writtenBytes: 0);
        Bytes += 4 * recordLength;
    }

    /// <summary>
    /// Counts changes from another site. Changes that are too long for one entry are staged: their earlier chunks are
    /// rows under the prefix <c>Staged</c>. For those, the link has already counted the rows that they replace.
    /// </summary>
    private void CountChangesFromSite(Operation.MergeChanges merge)
    {
        if (!merge.Staged.IsEmpty)
        {
            var staged = rows.SizeOf(SystemTables.Staged, KeyRange.Prefix(merge.Staged)).Bytes;
            Bytes += PerMergedByte * (staged + merge.Changes.Length);
            return;
        }

        // One less than the full factor, because the loop below counts each row's bytes once more.
        Bytes += (PerMergedByte - 1L) * merge.Changes.Length;
        CountEach(
            SiteChange.ReadAll(merge.Changes).Where(static change => change.Kind == SiteChangeKind.Row),
            change =>
            {
                var record = SharedRecord.ReadWithoutVersions(change.Record, out _);
                CountReplacement(change.Table, record.Key.Span, change.Record.Length);

                // The change may expire the row, which moves its value into its record.
                Bytes += record.Expiries.IsEmpty ? 0 : ExpiredValues.LengthOf(rows, change.Table, record.Key.Span);
            }
        );
    }

    /// <summary>When a table stops being shared, its conflicting versions are written again as lost versions.</summary>
    private void CountEndOfSharing(string table, ReadOnlySpan<byte> definition)
    {
        if (RangePlanner.IsShared(rows, table) && SharedTable.Read(table, definition) is null)
        {
            CountEach(
                rows.Range(SystemTables.Conflicts, SharedRows.KeysOf(table), rows.Position.Revision),
                conflict => Bytes += LengthOfRow(SystemTables.Versions, conflict.Key.Span)
            );
        }
    }

    private void CountRangeRemoval(string table, KeyRange range)
    {
        // A table's size leaves out its version records and index entries. If there are any, scan even a small table.
        var indexCost = IndexCostOf(table);
        if (_hasVersionRecords || indexCost > 0 || !TryCountInFull(table))
        {
            CountEach(
                rows.Range(table, range, rows.Position.Revision),
                row =>
                    Bytes +=
                        BytesPerChange
                        + indexCost
                        + row.Key.Length
                        + row.Value.Length
                        + LengthOfVersionRecord(table, row.Key.Span)
            );
        }
    }

    /// <summary>Records that bytes are written to a row.</summary>
    /// <returns>How much the entry may have grown the row so far.</returns>
    private long AddGrowth(string table, ReadOnlySpan<byte> key, int writtenBytes)
    {
        var hash = XxHash3.HashToUInt64(key, seed: (long)XxHash3.HashToUInt64(MemoryMarshal.AsBytes(table.AsSpan())));
        var total = _writtenBytesByRow.GetValueOrDefault(hash) + writtenBytes;
        _writtenBytesByRow[hash] = total;

        // A key that looks generated may name a row that an earlier put of this entry has created.
        var mayBeGenerated = key.Length == GeneratedKeyLength && key[0] == '0';
        return StoredLength(total + (mayBeGenerated ? _maxValueWithGeneratedKey : 0));
    }

    /// <summary>
    /// The space that written bytes may take when stored, capped at that of the longest row. That is half of <see
    /// cref="MaxRewriteLength"/>, because a rewrite counts the old row and the new one.
    /// </summary>
    private long StoredLength(long writtenBytes) => Math.Min(writtenBytes * _growthFactor, MaxRewriteLength / 2);

    /// <summary>
    /// Whether the table is small enough to be counted once in full, which this method then does. An entry can't move
    /// more than that into the history.
    /// </summary>
    private bool TryCountInFull(string table)
    {
        if (!_isCountedInFull.TryGetValue(table, out var isSmall))
        {
            var tableBytes = rows.SizeOf(table).Bytes;
            isSmall = tableBytes <= _slack;
            _isCountedInFull[table] = isSmall;
            if (isSmall)
            {
                _slack -= tableBytes;
                Bytes += tableBytes;
            }
        }

        return isSmall;
    }

    /// <summary>The cost of adding or removing a row's entries in all indexes of its table.</summary>
    private long IndexCostOf(string table)
    {
        var cost = 0L;
        if (_indexCostByTable is not null && !_indexCostByTable.TryGetValue(table, out cost))
        {
            var entries = TableIndex.EntriesPerRow(rows, table);
            _indexCostByTable[table] = cost = (entries.Rows * BytesPerChange) + (2 * entries.Bytes);
        }

        return cost;
    }

    private long LengthOfRow(string table, ReadOnlySpan<byte> key) =>
        rows.Get(table, key, rows.Position.Revision) is { } row ? key.Length + row.Value.Length : 0;

    /// <summary>
    /// The length of a shared row's version record, which holds a second copy of a merged row, or the conflicting
    /// versions.
    /// </summary>
    private long LengthOfVersionRecord(string table, ReadOnlySpan<byte> key) =>
        _hasVersionRecords && !SystemTables.IsSystem(table)
            ? LengthOfRow(SystemTables.Versions, SharedRows.RecordKeyOf(table, key))
            : 0;
}
