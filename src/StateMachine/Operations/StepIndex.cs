using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// One step of the background work on a secondary index, which the leader's <c>IndexBuilder</c> proposes. An index
    /// has an entry for each row: its key has the row's indexed values, and its value is the row's key.
    /// </summary>
    /// <remarks>
    /// A <i>build</i> adds the entries of the rows that existed before the index. A <i>sweep</i> removes the stale
    /// entries that a large range delete has left behind. The leader has found the keys, so that applying a step scans
    /// nothing. It misses no row that is written meanwhile, because every write updates the index itself.
    /// </remarks>
    /// <param name="StaleAt">
    /// 0 for a build. For a sweep, the revision of the last range delete before it began
    /// (<see cref="TableIndex.StaleAt"/>).
    /// </param>
    /// <param name="Keys">For a build, the next rows in key order. For a sweep, entries that seemed stale.</param>
    public sealed record StepIndex(
        string Table,
        long Index,
        long StaleAt,
        ImmutableArray<ReadOnlyMemory<byte>> Keys,
        bool IsLast
    ) : Operation(Table)
    {
        /// <summary>The most keys in one step. All other writes wait while a step is applied.</summary>
        public const int MaxKeys = 500;

        /// <summary>A step ends with the row that brings it to this many bytes.</summary>
        public const int MaxBytes = 1 << 20;

        private bool IsBuild => StaleAt == 0;

        internal override OperationKind Kind => OperationKind.StepIndex;

        internal override string Label => IsBuild ? "build-index" : "sweep-index";

        internal override bool Grows => IsBuild;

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
            writer.U16(Keys.Length, "the keys of a step must be within their limit");
            foreach (var key in Keys)
            {
                writer.WriteKey(key.Span);
            }

            writer.Flag(IsLast);
        }

        /// <summary>Runs the step. Its result reuses <c>Merged</c>, which only says whether it was needed.</summary>
        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var rows = context.Rows;
            switch (TableIndex.Of(rows, Table).FirstOrDefault(index => index.Id == Index))
            {
                case { State: IndexState.Building } index when IsBuild:
                    Build(rows, index).Store(rows, Table);
                    return new OperationResult.Merged(Changed: true);
                case { StaleAt: > 0 } index when StaleAt > 0:
                    Sweep(rows, index);
                    return new OperationResult.Merged(Changed: true);
                default:
                    // The index was dropped, has failed, or needs no such step any more.
                    return new OperationResult.Merged(Changed: false);
            }
        }

        /// <summary>
        /// Adds the entries of the rows. Returns the index with its new progress, for the caller to store, or as failed
        /// if it is unique and two rows have the same values.
        /// </summary>
        internal TableIndex Build(Overlay rows, TableIndex index)
        {
            foreach (var key in Keys)
            {
                rows.Expect(Table, key.Span);
            }

            List<IndexEntry> entries = [];
            foreach (var key in Keys)
            {
                if (rows.Find(Table, key.Span) is { } row && index.EntryOf(key.Span, row.Value.Span) is { } entry)
                {
                    entries.Add(new IndexEntry(entry, key));
                }
            }

            if (index.Add(rows, Table, [.. entries], IsLast) is { State: not IndexState.Building } ended)
            {
                return ended;
            }

            // The next step starts just after the last key: at that key with a zero byte appended.
            return index with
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

        /// <summary>Deletes those of the entries whose rows are gone, or have other values by now.</summary>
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

            // The index is clean only if no further range was deleted during this sweep. Otherwise there may be stale
            // entries in the part that it had passed already, so StaleAt stays set, and another sweep follows.
            if (IsLast && index.StaleAt == StaleAt)
            {
                (index with { StaleAt = 0 }).Store(rows, Table);
            }
        }
    }
}
