using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>Acquires a lock, or joins its queue.</summary>
    /// <remarks>
    /// Each grant has a fence: a number that is higher than those of all earlier grants. The holder sends it with its
    /// writes, so that a former holder's late write can be rejected.
    /// </remarks>
    /// <param name="Name">The lock's name: 1 to 1,024 bytes of UTF-8.</param>
    /// <param name="Owner">
    /// The requester's name. Repeating the request returns that owner's existing grant or queue position.
    /// </param>
    /// <param name="TtlMs">How long the lock's lease lasts without a keep-alive, in milliseconds; at least 1.</param>
    /// <param name="Queue">Whether to wait if another owner holds the lock.</param>
    /// <param name="Guards">
    /// Guards to add: key prefixes that only the lock's holder may write. The default adds none.
    /// </param>
    public sealed record AcquireLock(string Name, string Owner, long TtlMs, bool Queue, ImmutableArray<Guard> Guards)
        : Operation(SystemTables.Locks)
    {
        // The flags of the encoded form, in the order in which Write passes them.
        private const int QueueFlag = 1;
        private const int HasGuardsFlag = 2;
        private const int FlagCount = 2;

        internal override OperationKind Kind => OperationKind.AcquireLock;

        internal override string Label => "acquire-lock";

        internal override bool Grows => true;

        /// <summary>
        /// None: these keys serve the checks of token scopes and guards, and locks have their own access rules.
        /// </summary>
        public override TouchedKeys[] Touches() => [];

        internal static AcquireLock Read(scoped ref SpanReader reader)
        {
            var flags = reader.ReadFlags(FlagCount);
            return new AcquireLock(
                reader.ReadLockName(),
                reader.ReadOwner(),
                reader.ReadTtl(),
                Queue: (flags & QueueFlag) != 0,
                (flags & HasGuardsFlag) != 0 ? ReadGuards(ref reader) : default
            );
        }

        internal override void Write(ByteWriter writer)
        {
            writer.WriteFlags(Queue, !Guards.IsDefault);
            writer.WriteLockName(Name);
            writer.WriteOwner(Owner);
            writer.WriteTtl(TtlMs);
            WriteGuards(writer, Guards);
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var rows = context.Rows;
            var key = Encoding.UTF8.GetBytes(Name);
            var row = LockRules.Read(rows, Name);
            var guards = Guards.IsDefault ? [] : Guards;
            if (CountAllGuards(row, guards) > LockRow.MaximumGuards)
            {
                return context.Fail(
                    FailureKind.OutOfRange,
                    $"the lock would guard more than {LockRow.MaximumGuards} prefixes"
                );
            }

            // Only entries of format 9 store a handover, so older ones keep their effect.
            if (
                context.Shared.Handovers.Count > 0
                && LockHandover.RejectGrant(context.Shared, row.Guards.Concat(guards)) is { } moved
            )
            {
                return context.Fail(FailureKind.Standby, moved);
            }

            if (row.Holder is not { } holder)
            {
                return Grant(rows, key, row, guards);
            }

            // The owner holds the lock or waits for it already: repeat the earlier result.
            if (holder.Owner == Owner)
            {
                SaveIfGuardsChanged(rows, key, row, row with { Guards = LockRules.Union(row.Guards, guards) });
                return new OperationResult.LockHeld(row.Fence, holder.Lease, holder.Since);
            }

            if (LockRules.QueuePositionOf(row, Owner) is { } position)
            {
                return Queued(row, holder, position);
            }

            // Another owner holds it: join the queue, if that is requested and the queue is not full.
            if (!Queue || row.Waiters.Length >= LockRow.MaximumWaiters)
            {
                return new OperationResult.LockTaken(holder.Owner, row.Fence, holder.Since);
            }

            return JoinQueue(rows, key, row, holder, guards);
        }

        private protected override string Details() =>
            $"{BytesText.Format(Name)} for {BytesText.Format(Owner)}{(Queue ? " or wait" : "")}";

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteString("lock", Name);
            json.WriteString("owner", Owner);
            json.WriteNumber("ttlMs", TtlMs);
            json.WriteBoolean("queue", Queue);
            if (Guards.IsDefault)
            {
                return;
            }

            json.WriteStartArray("guard");
            foreach (var (table, prefix) in Guards)
            {
                json.WriteStartObject();
                json.WriteString("table", table);
                json.WriteString("prefix", prefix);
                json.WriteEndObject();
            }

            json.WriteEndArray();
        }

        /// <summary>
        /// Gives a free lock to the owner. The fence is <c>NewId</c>, which derives from the revision of this
        /// transaction, and so is higher than all earlier fences.
        /// </summary>
        private OperationResult.LockHeld Grant(Overlay rows, byte[] key, LockRow free, ImmutableArray<Guard> guards)
        {
            var holder = new LockHolder(Owner, CreateLease(rows, key), rows.Time);
            var held = free with { Guards = LockRules.Union(free.Guards, guards), Fence = rows.NewId, Holder = holder };
            LockRules.Save(rows, key, held);
            return new OperationResult.LockHeld(rows.NewId, holder.Lease, holder.Since);
        }

        /// <summary>Adds the owner to the end of the queue of a lock that another owner holds.</summary>
        private OperationResult.LockQueued JoinQueue(
            Overlay rows,
            byte[] key,
            LockRow row,
            LockHolder holder,
            ImmutableArray<Guard> guards
        )
        {
            var waiter = new LockWaiter(Owner, CreateLease(rows, key), rows.Time, guards);
            var withWaiter = row with { Waiters = row.Waiters.Add(waiter) };
            var rowLength = LockRules.Save(rows, key, withWaiter);
            if (rowLength > LockRow.MaximumLength)
            {
                // This discards the whole transaction, and the result below with it.
                rows.Fail(FailureKind.OutOfRange, "those who wait for the lock ask for too many guards");
            }

            return Queued(withWaiter, holder, withWaiter.Waiters.Length - 1);
        }

        /// <summary>
        /// Counts the distinct guards of the lock, of this request and of all waiters. A waiter's guards are added when
        /// it gets the lock, and that must not fail.
        /// </summary>
        private static int CountAllGuards(LockRow row, ImmutableArray<Guard> requested)
        {
            var all = LockRules.Union(row.Guards, requested);
            foreach (var waiter in row.Waiters)
            {
                if (!waiter.Guards.IsEmpty)
                {
                    all = LockRules.Union(all, waiter.Guards);
                }
            }

            return all.Length;
        }

        /// <summary>
        /// Creates the lease of a holder or a waiter. It lists the lock's row, so that its end releases the lock or
        /// leaves the queue.
        /// </summary>
        private long CreateLease(Overlay rows, ReadOnlySpan<byte> key)
        {
            var lease = LeaseRules.Create(rows, TtlMs, Owner);
            rows.Attach(lease, SystemTables.Locks, key);
            return lease;
        }

        private static void SaveIfGuardsChanged(Overlay rows, ReadOnlySpan<byte> key, LockRow before, LockRow after)
        {
            if (!before.Guards.SequenceEqual(after.Guards))
            {
                LockRules.Save(rows, key, after);
            }
        }

        private static OperationResult.LockQueued Queued(LockRow row, LockHolder holder, int index) =>
            new(Position: index + 1, row.Waiters[index].Lease, holder.Owner, row.Fence, holder.Since);

        private static void WriteGuards(ByteWriter writer, ImmutableArray<Guard> guards)
        {
            if (guards.IsDefault)
            {
                return;
            }

            writer.U16(guards.Length, "a lock's guards must be within their limit");
            foreach (var guard in guards)
            {
                writer.WriteTable(guard.Table);
                writer.Text(
                    guard.Prefix,
                    FieldLimits.MaximumKeyLength,
                    "a guard's prefix must be within a key's limit"
                );
            }
        }

        private static ImmutableArray<Guard> ReadGuards(scoped ref SpanReader reader)
        {
            var count = reader.U16("guard count");
            var guards = ImmutableArray.CreateBuilder<Guard>();
            for (var i = 0; i < count; i++)
            {
                guards.Add(new Guard(reader.ReadTable(), reader.Text(FieldLimits.MaximumKeyLength, "prefix")));
            }

            return guards.ToImmutable();
        }
    }
}

public abstract partial record OperationResult
{
    /// <summary>The caller has acquired the lock, or already held it.</summary>
    /// <param name="Fence">The number that identifies this grant.</param>
    /// <param name="Lease">The lease whose end releases the lock.</param>
    /// <param name="SinceMicros">Since when, in microseconds since 1970 (UTC).</param>
    public sealed record LockHeld(long Fence, long Lease, long SinceMicros) : OperationResult
    {
        internal static LockHeld Read(scoped ref SpanReader reader) =>
            new(reader.I64("fence"), reader.I64("lease"), reader.I64("since"));

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.LockHeld);
            writer.WriteNumbers(Fence, Lease, SinceMicros);
        }
    }

    /// <summary>The caller waits for the lock.</summary>
    /// <param name="Position">The position in the queue; 1 for the next to get the lock.</param>
    /// <param name="Lease">The lease whose end cancels the wait.</param>
    /// <param name="SinceMicros">Since when it is held, in microseconds since 1970 (UTC).</param>
    public sealed record LockQueued(int Position, long Lease, string Holder, long Fence, long SinceMicros)
        : OperationResult
    {
        internal static LockQueued Read(scoped ref SpanReader reader) =>
            new(
                (int)reader.U32("position"),
                reader.I64("lease"),
                reader.ReadOwner(),
                reader.I64("fence"),
                reader.I64("since")
            );

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.LockQueued);
            writer.U32((uint)Position);
            writer.I64(Lease);
            writer.WriteOwner(Holder);
            writer.WriteNumbers(Fence, SinceMicros);
        }
    }

    /// <summary>Another owner holds the lock.</summary>
    /// <param name="SinceMicros">Since when, in microseconds since 1970 (UTC).</param>
    public sealed record LockTaken(string Holder, long Fence, long SinceMicros) : OperationResult
    {
        internal static LockTaken Read(scoped ref SpanReader reader) =>
            new(reader.ReadOwner(), reader.I64("fence"), reader.I64("since"));

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.LockTaken);
            writer.WriteOwner(Holder);
            writer.WriteNumbers(Fence, SinceMicros);
        }
    }
}
