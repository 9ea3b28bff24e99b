using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Merges a device's writes into the rows, each write atomically. The device's last outcome is stored until the
    /// device is forgotten, so an upload is applied only once, however late it is retried.
    /// </summary>
    /// <remarks>
    /// A device is a program that changes a local copy of the rows while it is offline. For each changed row it sends
    /// the value that it had seen (<c>Base</c>) and its new value, and a three-way merge applies the difference to the
    /// stored row. If one row of a write can't be merged, that write is rejected, and the other writes go on.
    /// </remarks>
    /// <param name="Sender">
    /// The device, with this upload's number and a hash of its content; null if no outcome is to be stored.
    /// </param>
    /// <param name="MaxRowLength">The maximum length of a merged row, in bytes.</param>
    /// <param name="Tables">The tables of its rows. A row names its table by an index into this list.</param>
    /// <param name="Writes">The writes, in order. Each sees what those before it did.</param>
    /// <param name="Rejected">
    /// The writes that the leader has already rejected. They are stored with the rejections found here.
    /// </param>
    public sealed record Upload(
        UploadSender? Sender,
        int MaxRowLength,
        ImmutableArray<UploadTable> Tables,
        ImmutableArray<UploadedWrite> Writes,
        ImmutableArray<UploadRejection> Rejected
    ) : Operation(SystemTables.Devices)
    {
        /// <summary>
        /// The maximum total bytes of the rows that one write produces. They stay in memory until all are merged.
        /// </summary>
        public const int MaxBytesPerWrite = 16 << 20;

        // Limit is the quota of the token that the device uses. An upload with one needs a newer encoding.
        internal override OperationKind Kind =>
            Sender?.Limit is null ? OperationKind.Upload : OperationKind.UploadWithQuota;

        internal override string Label => "upload";

        internal override bool Grows => true;

        public override TouchedKeys[] Touches() =>
            [
                .. Writes
                    .SelectMany(static write => write.Rows)
                    .Select(row => TouchedKeys.Row(Tables[row.Table].Name, row.Key, writes: true)),
            ];

        internal override void Write(ByteWriter writer) => UploadCodec.Write(writer, this);

        // No guard fails the whole operation. FindKeyRejection checks them for each write, and rejects only that write.
        internal override string? FindGuard(in OperationContext context) => null;

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            if (Sender is not null && ResultIfNotNext(context.Rows, Sender) is { } response)
            {
                return response;
            }

            var rejections = Rejected.ToList();

            // Checks the unique indexes for each write; null if no table has an index.
            var unique = context.Indexed is { Any: true } indexed ? new UniqueCheck(context.Rows, indexed) : null;
            for (var at = 0; at < Writes.Length; at++)
            {
                if (Apply(context, at, unique) is { } rejection)
                {
                    rejections.Add(rejection);
                }
            }

            // The outcome that is stored for retries. Trim sorts the rejections, and limits their size.
            var record = new DeviceRecord(
                Sender?.Number ?? 0,
                Sender?.Hash ?? default,
                DeviceRecord.Trim(rejections),
                Sender?.Limit?.Token
            );
            if (Sender is not null && DeviceRows.Store(context.Rows, Sender, record) is { } quotaError)
            {
                return context.Fail(FailureKind.QuotaExceeded, quotaError);
            }

            return new OperationResult.Uploaded(
                UploadState.Applied,
                record.Number,
                record.Hash,
                FirstRevision: 0,
                record.Rejected
            );
        }

        private protected override string Details() =>
            $"{Writes.Length} writes" + (Sender is null ? "" : $", number {Sender.Number} of {FormatRow(Sender.Key)}");

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            if (Sender is not null)
            {
                WriteRow(json, Sender.Key);
                json.WriteNumber("number", Sender.Number);
            }

            json.WriteNumber("writes", Writes.Length);
        }

        // The result for an upload that must not be applied; null for the next one. For example, after upload 7, number
        // 8 is applied, and 7 with the same hash is a retry. Anything else, even 7 with other content, is out of step.
        private static OperationResult.Uploaded? ResultIfNotNext(Overlay rows, UploadSender sender)
        {
            var row = rows.Find(SystemTables.Devices, sender.Key.Span);
            var last = row is null ? DeviceRecord.None : DeviceRecord.Read(row.Value);
            var isNext = sender.Number == last.Number + 1;
            var isRetry = row is not null && sender.Number == last.Number && sender.Hash == last.Hash;
#if CHAOS
            isNext |= Mutant.Is(UploadMutants.IgnoreNumber) && isRetry;
            isNext |= Mutant.Is(UploadMutants.AllowGaps) && sender.Number > last.Number;
            isRetry |= Mutant.Is(UploadMutants.IgnoreHash) && row is not null && sender.Number == last.Number;
            // Another upload's rejections could name writes that this one lacks, and the response would fail.
            var omitsRejections = Mutant.Is(UploadMutants.ReplayWithoutRejections) || sender.Hash != last.Hash;
            last = omitsRejections ? last with { Rejected = [] } : last;
#endif
            if (isNext)
            {
                return null;
            }

            return isRetry
                ? new(UploadState.Replayed, last.Number, last.Hash, row!.Revision, last.Rejected)
                : new(UploadState.OutOfStep, last.Number, last.Hash, FirstRevision: 0, Rejected: []);
        }

        /// <summary>
        /// Why a row may not be written here at all; null if it may. A lock may guard it. In a shared table, another
        /// site may be its home, or it may have an unresolved conflict.
        /// </summary>
        private static (RejectionKind Kind, string Detail)? FindKeyRejection(
            in OperationContext context,
            string table,
            ReadOnlySpan<byte> key
        )
        {
            if (context.FindGuard(table, key) is { } guard)
            {
                return (RejectionKind.Fenced, $"the lock '{guard}' guards the row");
            }

            if (
                context.Shared.Find(table) is { } shared
                && LocalWrites.Reject(context.Rows, context.Shared, shared, key) is var (kind, reason)
            )
            {
                // A device never repeats a rejected write. So a temporary cause fails the whole upload instead, which
                // the device will send again.
                if (kind.IsOfSiteState())
                {
                    _ = context.Fail(kind, reason);
                }

                return (kind == FailureKind.NotHome ? RejectionKind.NotHome : RejectionKind.ConflictOpen, reason);
            }

            return null;
        }

        /// <summary>Applies one write atomically. Returns its rejection, or null if it was applied.</summary>
        private UploadRejection? Apply(in OperationContext context, int writeIndex, UniqueCheck? unique)
        {
            var write = Writes[writeIndex];
            var remainingBytes = MaxBytesPerWrite;
            // Nothing is stored until all rows have merged, so that a rejected write leaves no trace.
            var changes = new List<MergedChange>(write.Rows.Length);
            for (var at = 0; at < write.Rows.Length; at++)
            {
                var row = write.Rows[at];
                var table = Tables[row.Table];
                if (FindKeyRejection(context, table.Name, row.Key.Span) is var (kind, reason))
                {
                    return new UploadRejection(writeIndex, at, kind, reason, Columns: []);
                }

                var stored = context.Rows.Find(table.Name, row.Key.Span);
                var merge = new ThreeWayMerge(table.Columns, row.Base, row.Value, row.Generated);
                // An empty value represents an absent row. With Wins, the write also overwrites changes that the device
                // has not seen. A row that the merge leaves unchanged needs no case.
                switch (merge.MergeInto(stored?.Value ?? default, overwrites: write.Wins))
                {
                    case MergeResult.Conflict conflict:
#if CHAOS
                        Store(context.Rows, Mutant.Is(UploadMutants.HalfWrite) ? changes : []);
#endif
                        return new UploadRejection(
                            writeIndex,
                            at,
                            RejectionKind.Conflict,
                            Detail: "",
                            conflict.Columns
                        );
                    case MergeResult.Unfit unfit:
                        return new UploadRejection(writeIndex, at, RejectionKind.Malformed, unfit.Detail, Columns: []);
                    case MergeResult.Changed changed:
                        var isInsert = stored is null;
                        if (FindChangeRejection(table, isInsert, changed.Value.Length, remainingBytes) is { } found)
                        {
                            return new UploadRejection(writeIndex, at, found.Kind, found.Detail, Columns: []);
                        }

                        remainingBytes -= changed.Value.Length;
                        changes.Add(new MergedChange(row, changed.Value, Lease: stored?.Lease ?? 0));
                        break;
                }
            }

            if (unique is not null && FindUniqueViolation(unique, writeIndex, changes) is { } violation)
            {
                return violation;
            }

            Store(context.Rows, changes);
            return null;
        }

        /// <summary>
        /// Rejects a write that gives two rows the same values in a unique index; null if it does not. The usual check,
        /// at the transaction's end, would fail the whole upload, which its device would then repeat for ever.
        /// </summary>
        private UploadRejection? FindUniqueViolation(UniqueCheck unique, int writeIndex, List<MergedChange> changes)
        {
            if (unique.Claim(changes.ConvertAll(AsWritten), out var violating) is not { } index)
            {
                return null;
            }

            var detail = $"another row has the same values in the unique index '{index.Name}'";
            var row = Writes[writeIndex].Rows.IndexOf(changes[violating].Row);
            return new UploadRejection(writeIndex, row, RejectionKind.Malformed, detail, Columns: []);
        }

        private UniqueCheck.Written AsWritten(MergedChange change) =>
            new(Tables[change.Row.Table].Name, change.Row.Key, change.Value);

        /// <summary>Why a merged row of this length can't be stored; null if it can.</summary>
        private (RejectionKind Kind, string Detail)? FindChangeRejection(
            UploadTable table,
            bool isInsert,
            int length,
            int remainingBytes
        )
        {
            // Such a table generates its keys from revisions, so a device can't choose the key of a new row.
            if (isInsert && table.MakesKeys)
            {
                return (RejectionKind.Malformed, "the table makes its keys");
            }

            if (length > MaxRowLength)
            {
                return (RejectionKind.TooLarge, "the merged row is longer than --max-value");
            }

            return length > remainingBytes ? (RejectionKind.TooLarge, "the write's rows have more than 16 MiB") : null;
        }

        /// <summary>Writes the merged rows. An empty value deletes its row.</summary>
        private void Store(Overlay rows, List<MergedChange> changes)
        {
            foreach (var (row, value, lease) in changes)
            {
                if (value.IsEmpty)
                {
                    rows.Delete(Tables[row.Table].Name, row.Key.Span);
                }
                else
                {
                    rows.Put(Tables[row.Table].Name, row.Key.Span, SystemTables.ContentType, value, lease);
                }
            }
        }

        /// <summary>A merged row that is not stored yet. It stays on its lease; 0 is none.</summary>
        private readonly record struct MergedChange(UploadRow Row, ReadOnlyMemory<byte> Value, long Lease);
    }
}

public enum UploadState : byte
{
    /// <summary>Its writes were applied or rejected just now.</summary>
    Applied = 1,

    /// <summary>It is a retry of the device's last upload.</summary>
    Replayed = 2,

    /// <summary>It is neither the device's next upload nor its last. Nothing was done.</summary>
    OutOfStep = 3,
}

public abstract partial record OperationResult
{
    /// <summary>The result of an upload.</summary>
    /// <param name="Number">The number of the device's last accepted upload; 0 for none.</param>
    /// <param name="FirstRevision">For a replay, the revision that the upload created; otherwise 0.</param>
    /// <param name="Rejected">The writes that were rejected, in order.</param>
    public sealed record Uploaded(
        UploadState State,
        long Number,
        Hash128 Hash,
        long FirstRevision,
        ImmutableArray<UploadRejection> Rejected
    ) : OperationResult
    {
        internal static Uploaded Read(scoped ref SpanReader reader) =>
            new(
                (UploadState)reader.U8("state"),
                reader.I64("number"),
                reader.Hash("hash"),
                reader.I64("revision"),
                UploadCodec.ReadRejections(ref reader)
            );

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.Uploaded);
            writer.U8((byte)State);
            writer.I64(Number);
            writer.Hash(Hash);
            writer.I64(FirstRevision);
            UploadCodec.WriteRejections(writer, Rejected);
        }
    }
}
