using System.Text.Json;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>Leaves a lock's queue. An owner that has meanwhile been granted the lock keeps it.</summary>
    /// <param name="Name">The lock's name.</param>
    /// <param name="Owner">The waiting owner.</param>
    public sealed record LeaveQueue(string Name, string Owner) : Operation(SystemTables.Locks)
    {
        internal override OperationKind Kind => OperationKind.LeaveQueue;

        internal override string Label => "leave-queue";

        internal override byte Format => EntryFormats.OfTransactions;

        internal override bool Grows => false;

        /// <inheritdoc/>
        public override TouchedKeys[] Touches() => [];

        internal static LeaveQueue Read(scoped ref SpanReader reader) => new(reader.ReadLockName(), reader.ReadOwner());

        internal override void Write(ByteWriter writer)
        {
            writer.WriteLockName(Name);
            writer.WriteOwner(Owner);
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var rows = context.Rows;
            var row = LockRules.Read(rows, Name);
            if (row.Holder is { } holder && holder.Owner == Owner)
            {
                return new OperationResult.LockHeld(row.Fence, holder.Lease, holder.Since);
            }

            if (LockRules.QueuePositionOf(row, Owner) is not { } position)
            {
                return new OperationResult.LockReleased(false);
            }

            LeaseRules.End(rows, [row.Waiters[position].Lease]);
            return new OperationResult.LockReleased(true);
        }

        private protected override string Details() => $"{BytesText.Format(Name)} by {BytesText.Format(Owner)}";

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteString("lock", Name);
            json.WriteString("owner", Owner);
        }
    }
}
