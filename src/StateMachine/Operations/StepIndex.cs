using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// One step of the build of an index, or of the sweep of its stale entries. The leader has found the keys, so that
    /// applying the step scans nothing. A row that was written since then got its entry from that write.
    /// </summary>
    /// <param name="Table">The table of the rows.</param>
    /// <param name="Index">The index's id.</param>
    /// <param name="StaleAt">0 for a build. For a sweep, <see cref="TableIndex.StaleAt"/> when it began.</param>
    /// <param name="Keys">The next rows in order; or entries that seemed stale.</param>
    /// <param name="IsLast">Whether the leader has reached the end.</param>
    public sealed record StepIndex(
        string Table,
        long Index,
        long StaleAt,
        ImmutableArray<ReadOnlyMemory<byte>> Keys,
        bool IsLast
    ) : Operation(Table)
    {
        /// <summary>The most rows of one step, for which all other writes wait.</summary>
        public const int MaxKeys = 500;

        /// <summary>A step ends with the row that brings it to this many bytes.</summary>
        public const int MaxBytes = 1 << 20;

        internal override OperationKind Kind => OperationKind.StepIndex;

        internal override string Label => StaleAt == 0 ? "build-index" : "sweep-index";

        internal override byte Format => EntryFormats.OfIndexes;

        internal override bool Grows => StaleAt == 0;

        /// <summary>No keys are checked, because no row changes.</summary>
        public override TouchedKeys[] Touches() => [];

        internal static StepIndex Read(scoped ref SpanReader reader)
        {
            var table = reader.ReadTable();
            var index = reader.I64("index");
            var staleAt = reader.I64("stale at");
            var keys = new ReadOnlyMemory<byte>[reader.U16("key count")];
            for (var at = 0; at < keys.Length; at++)
            {
                keys[at] = reader.ReadKey();
            }

            return new StepIndex(table, index, staleAt, [.. keys], reader.Flag("last"));
        }

        internal override void Write(ByteWriter writer)
        {
            writer.WriteTable(Table);
            writer.WriteNumbers(Index, StaleAt);
            writer.U16(Keys.Length, "the keys of a step are within their limit");
            foreach (var key in Keys)
            {
                writer.WriteKey(key.Span);
            }

            writer.Flag(IsLast);
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var rows = context.Rows;
            switch (TableIndex.Of(rows, Table).FirstOrDefault(index => index.Id == Index))
            {
                case { State: IndexState.Building } index when StaleAt == 0:
                    Build(rows, index).Store(rows, Table);
                    return new OperationResult.Merged(Changed: true);
                case { StaleAt: > 0 } index when StaleAt > 0:
                    Sweep(rows, index);
                    return new OperationResult.Merged(Changed: true);
                default:
                    return new OperationResult.Merged(Changed: false);
            }
        }

        /// <summary>Adds the entries of the rows, and returns the index as it is then.</summary>
        internal TableIndex Build(Overlay rows, TableIndex index)
        {
            var entries = new OrderedDictionary<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>(KeysByBytes.Instance);
            foreach (var key in Keys)
            {
                if (rows.Find(Table, key.Span) is not { } row || index.EntryOf(key.Span, row.Value) is not { } entry)
                {
                    continue;
                }

                if (!entries.TryGetValue(entry, out var holder))
                {
                    holder = index.IsUnique ? rows.Find(index.Entries, entry)?.Value ?? key : key;
                }

                if (!holder.Span.SequenceEqual(key.Span) && index.IsEntryOf(entry, rows.Find(Table, holder.Span)))
                {
                    return index.Fail("two rows have the same values") with
                    {
                        Duplicates = [holder.ToArray(), key.ToArray()],
                    };
                }

                entries[entry] = key;
            }

            // Only now, because an index that fails in the revision that creates it must leave nothing.
            foreach (var (entry, key) in entries)
            {
                rows.Put(index.Entries, entry.Span, contentType: null, key);
            }

            return IsLast
                ? index with
                {
                    State = IndexState.Ready,
                    Next = default,
                }
                : index with
                {
                    Next = Keys.IsEmpty ? index.Next : (byte[])[.. Keys[^1].Span, 0],
                };
        }

        private protected override string Details() => $"{BytesText.Format(Table)} {Index} by {Keys.Length} keys";

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteString("table", Table);
            json.WriteNumber("index", Index);
            json.WriteNumber("keys", Keys.Length);
        }

        private void Sweep(Overlay rows, TableIndex index)
        {
            foreach (var key in Keys)
            {
                if (
                    rows.Find(index.Entries, key.Span) is { } entry
                    && !index.IsEntryOf(key.Span, rows.Find(Table, entry.Value.Span))
                )
                {
                    rows.Delete(index.Entries, key.Span);
                }
            }

            // A later clear may have left entries that this sweep had passed, and needs one of its own.
            if (IsLast && index.StaleAt == StaleAt)
            {
                (index with { StaleAt = 0 }).Store(rows, Table);
            }
        }
    }
}
