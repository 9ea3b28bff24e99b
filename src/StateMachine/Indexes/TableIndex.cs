using System.Collections.Immutable;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Indexes;

public enum IndexState : byte
{
    /// <summary>Writes maintain it, and some older rows have no entry yet.</summary>
    Building = 1,

    /// <summary>Every row has its entry.</summary>
    Ready = 2,

    /// <summary>It has no entries, and no write maintains it.</summary>
    Failed = 3,
}

/// <summary>
/// A secondary index: its definition and its state. One row of <see cref="SystemTables.Indexes"/> stores all indexes of
/// a table.
/// </summary>
/// <remarks>
/// The index has one entry for each row. The entry's key starts with the row's values in the indexed columns, and its
/// value is the row's key. Entries are the rows of a system table of their own, so history, snapshots, backups and the
/// state hash cover them.
/// </remarks>
/// <param name="Id">The revision that began its build.</param>
/// <param name="Name">Its name within its table.</param>
/// <param name="Columns">The columns, in the order in which they sort.</param>
/// <param name="IsUnique">Whether no two rows may have the same values, unless one of those is null.</param>
public sealed record TableIndex(long Id, string Name, ImmutableArray<IndexColumn> Columns, bool IsUnique)
{
    public const int MaxPerTable = 16;

    public const int MaxColumns = 8;

    private const byte Format = 1;
    private const int MaxCachedLength = 4 << 10;

    // Every list with a filter needs its table's indexes.
    private static readonly Decoded?[] Recent = new Decoded?[61];

    private readonly byte[][] _names = NamesOf(Columns);

    public ImmutableArray<IndexColumn> Columns
    {
        get;
        init => (field, _names) = (value, NamesOf(value));
    } = Columns;

    /// <summary>The system table of its entries.</summary>
    public string Entries { get; } = SystemTables.EntriesOf(Id);

    public IndexState State { get; init; } = IndexState.Building;

    /// <summary>While it is built: the rows before this key have their entries.</summary>
    public ReadOnlyMemory<byte> Next { get; init; }

    /// <summary>
    /// The last revision that removed a range of rows without removing their entries; 0 once the leader has removed
    /// those. Until then, a reader must check each entry against its row (<see cref="IsEntryOf"/>).
    /// </summary>
    public long StaleAt { get; init; }

    /// <summary>Why it failed; otherwise empty.</summary>
    public string Error { get; init; } = "";

    /// <summary>The keys of two rows with the same values, if it failed for that reason.</summary>
    public ImmutableArray<byte[]> Duplicates { get; init; } = [];

    /// <summary>The indexes that a table had at a revision, by name.</summary>
    public static ImmutableArray<TableIndex> Of(IRowReader rows, string table, long revision)
    {
        if (rows.Get(SystemTables.Indexes, Encoding.UTF8.GetBytes(table), revision) is not { } row)
        {
            return [];
        }

        ref var slot = ref Recent[row.Created % Recent.Length];
        var decoded = Volatile.Read(ref slot);
        if (decoded is null || !decoded.Value.Span.SequenceEqual(row.Value.Span))
        {
            decoded = new Decoded(row.Value, Read(row.Value.Span));
            Volatile.Write(ref slot, row.Value.Length <= MaxCachedLength ? decoded : null);
        }

        return decoded.Indexes;
    }

    /// <summary>The current indexes of all tables.</summary>
    public static IEnumerable<(string Table, TableIndex Index)> All(IRowReader rows) =>
        from row in rows.Range(SystemTables.Indexes, KeyRange.All, rows.Position.Revision)
        from index in Read(row.Value.Span)
        select (Encoding.UTF8.GetString(row.Key.Span), index);

    /// <summary>How many entries a row of a table has now, and their bytes on average.</summary>
    public static TableSize EntriesPerRow(IRowReader rows, string table) =>
        Of(rows, table, rows.Position.Revision)
            .Where(static index => index.State != IndexState.Failed)
            .Select(index => rows.SizeOf(index.Entries))
            .Aggregate(
                default(TableSize),
                static (sum, size) => sum + new TableSize(1, size.Bytes / Math.Max(1, size.Rows))
            );

    /// <summary>Decodes a row of <see cref="SystemTables.Indexes"/>; an empty value has no indexes.</summary>
    public static ImmutableArray<TableIndex> Read(ReadOnlySpan<byte> value)
    {
        if (value.IsEmpty)
        {
            return [];
        }

        var reader = new SpanReader(value, "indexes");
        reader.Require(reader.U8("format") == Format, "format is unknown");
        var indexes = ImmutableArray.CreateBuilder<TableIndex>();
        while (!reader.AtEnd)
        {
            indexes.Add(ReadOne(ref reader));
        }

        return indexes.DrainToImmutable();
    }

    /// <summary>Whether it has these columns, and is unique or not as specified.</summary>
    public bool IsDefinedAs(IEnumerable<string> columns, bool isUnique) =>
        IsUnique == isUnique && Columns.Select(static column => column.Name).SequenceEqual(columns);

    /// <summary>The key of a row's entry; null for an empty value, which stands for no row.</summary>
    public byte[]? EntryOf(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (value.IsEmpty)
        {
            return null;
        }

        Span<Range> found = stackalloc Range[_names.Length];
        if (!FlatJson.TryFind(value, _names, found))
        {
            using var json = UserJson.TryParse(value.ToArray());
            return EntryOf(key, json?.RootElement ?? default, out _);
        }

        var (entry, isExclusive) = (new ByteWriter(), IsUnique);
        for (var at = 0; at < found.Length; at++)
        {
            Append(entry, Columns[at].ValueOf(value[found[at]]), ref isExclusive);
        }

        entry.Bytes(isExclusive ? default : key);
        return entry.End();
    }

    /// <summary>Whether an entry belongs to a row, which may be absent.</summary>
    public bool IsEntryOf(ReadOnlySpan<byte> entry, Row? row) =>
        row is not null && entry.SequenceEqual(EntryOf(row.Key.Span, row.Value.Span));

    /// <summary>The row that an entry names; null if it is gone. It may have other values by now.</summary>
    /// <remarks>A row that returns after a range delete rewrites its entry, so an older one needs no lookup.</remarks>
    public Row? RowOf(Row entry, IRowReader rows, string table, long revision) =>
        StaleAt > 0 && rows.WasCleared(table, entry.Value.Span, since: entry.Revision, StaleAt)
            ? null
            : rows.Get(table, entry.Value.Span, revision);

    /// <summary>
    /// The key of a row's entry: its values in the indexed columns, followed by the row's key. In a unique index the
    /// row's key is left out unless a value is null, so that one look-up finds the row that has these values. Such an
    /// entry is called exclusive.
    /// </summary>
    /// <param name="row">A parsed row, which serves all indexes of its table.</param>
    internal byte[] EntryOf(ReadOnlySpan<byte> key, JsonElement row, out bool isExclusive)
    {
        isExclusive = IsUnique;
        var entry = new ByteWriter();
        foreach (var column in Columns)
        {
            var json =
                row.ValueKind == JsonValueKind.Object && row.TryGetProperty(column.Name, out var value)
                    ? JsonMarshal.GetRawUtf8Value(value)
                    : default;
            Append(entry, column.ValueOf(json), ref isExclusive);
        }

        entry.Bytes(isExclusive ? default : key);
        return entry.End();
    }

    /// <summary>
    /// Adds entries in a build. Returns the index for the caller to store: ready after the last, or failed if it is
    /// unique and two rows have the same values.
    /// </summary>
    internal TableIndex Add(Overlay rows, string table, ReadOnlySpan<IndexEntry> entries, bool isLast)
    {
        foreach (var entry in entries)
        {
            rows.Expect(Entries, entry.Key.Span);
        }

        // An index that fails in the revision that creates it must leave no entry behind, so all are checked first.
        if (IsUnique && FindDuplicates(rows, table, entries) is { IsEmpty: false } duplicates)
        {
            return Fail("two rows have the same values") with { Duplicates = duplicates };
        }

        foreach (var (key, row) in entries)
        {
            rows.Put(Entries, key.Span, contentType: null, row);
        }

        return isLast ? this with { State = IndexState.Ready, Next = default } : this;
    }

    internal TableIndex Fail(string error) =>
        this with
        {
            State = IndexState.Failed,
            Error = error,
            Next = default,
            StaleAt = 0,
        };

    /// <summary>The indexes of a table as a transaction sees them.</summary>
    internal static ImmutableArray<TableIndex> Of(Overlay rows, string table) =>
        rows.Find(SystemTables.Indexes, Encoding.UTF8.GetBytes(table)) is { } row ? Read(row.Value.Span) : [];

    /// <summary>Replaces all indexes of a table.</summary>
    internal static void Store(Overlay rows, string table, IEnumerable<TableIndex> indexes)
    {
        var writer = new ByteWriter();
        writer.U8(Format);
        foreach (var index in indexes.OrderBy(static index => index.Name, StringComparer.Ordinal))
        {
            index.Write(writer);
        }

        var key = Encoding.UTF8.GetBytes(table);

        // Without indexes only the format byte was written, and the row is deleted.
        if (writer.End() is { Length: > 1 } value)
        {
            rows.Put(SystemTables.Indexes, key, contentType: null, value);
        }
        else
        {
            rows.Delete(SystemTables.Indexes, key);
        }
    }

    /// <summary>Adds it to a table's indexes, in the place of any that has its name.</summary>
    internal void Store(Overlay rows, string table) =>
        Store(rows, table, Of(rows, table).Where(other => other.Name != Name).Append(this));

    private static byte[][] NamesOf(ImmutableArray<IndexColumn> columns) =>
        [.. columns.Select(static column => Encoding.UTF8.GetBytes(column.Name))];

    private static void Append(ByteWriter entry, byte[] value, ref bool isExclusive)
    {
        isExclusive &= !IndexValue.IsNull(value);
        entry.Bytes(value);
    }

    private static TableIndex ReadOne(ref SpanReader reader)
    {
        var id = reader.I64("id");
        var name = reader.ReadTable();
        var isUnique = reader.Flag("unique");
        var columns = new IndexColumn[reader.U8("column count")];
        for (var at = 0; at < columns.Length; at++)
        {
            columns[at] = IndexColumn.Read(ref reader);
        }

        return new TableIndex(id, name, [.. columns], isUnique)
        {
            State = (IndexState)reader.U8("state"),
            Next = reader.Key("next key").ToArray(),
            StaleAt = reader.I64("stale at"),
            Error = reader.Text(ushort.MaxValue, "error"),
            Duplicates = reader.Flag("has duplicates") ? [reader.ReadKey(), reader.ReadKey()] : [],
        };
    }

    private ImmutableArray<byte[]> FindDuplicates(Overlay rows, string table, ReadOnlySpan<IndexEntry> entries)
    {
        var holders = new Dictionary<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>(entries.Length, KeysByBytes.Instance);
        foreach (var (key, row) in entries)
        {
            // Rows with the same values have the same entry. A stored one may be stale, so its row decides.
            var holder = holders.TryAdd(key, row) ? rows.Find(Entries, key.Span)?.Value ?? row : holders[key];
            if (!holder.Span.SequenceEqual(row.Span) && IsEntryOf(key.Span, rows.Find(table, holder.Span)))
            {
                return [holder.ToArray(), row.ToArray()];
            }
        }

        return [];
    }

    private void Write(ByteWriter writer)
    {
        writer.I64(Id);
        writer.WriteTable(Name);
        writer.Flag(IsUnique);
        writer.U8((byte)Columns.Length);
        foreach (var column in Columns)
        {
            column.Write(writer);
        }

        writer.U8((byte)State);
        writer.Key(Next.Span);
        writer.I64(StaleAt);
        writer.Message(Error);
        writer.Flag(!Duplicates.IsEmpty);
        foreach (var key in Duplicates)
        {
            writer.WriteKey(key);
        }
    }

    private sealed record Decoded(ReadOnlyMemory<byte> Value, ImmutableArray<TableIndex> Indexes);
}
