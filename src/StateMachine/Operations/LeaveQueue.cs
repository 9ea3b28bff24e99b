using System.Text.Json;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Leaves a lock's queue. An owner that has meanwhile been granted the lock keeps it. The node proposes this as a
    /// fallback, when it has failed to remove several departing waiters together.
    /// </summary>
    public sealed record LeaveQueue(string Name, string Owner) : Operation(SystemTables.Locks)
    {
        internal override OperationKind Kind => OperationKind.LeaveQueue;

        internal override string Label => "leave-queue";

        // It needs no disk space, so it is accepted on a full disk too.
        internal override bool Grows => false;

        /// <summary>
        /// Returns no keys to check against scopes and guards, because requests for locks have their own access rules.
        /// </summary>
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
                return new OperationResult.LockReleased(Released: false);
            }

            // Each waiter has a lease of its own, and ending that removes it from the queue.
            LeaseRules.End(rows, [row.Waiters[position].Lease]);
            return new OperationResult.LockReleased(Released: true);
        }

        private protected override string Details() => $"{BytesText.Format(Name)} by {BytesText.Format(Owner)}";

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteString("lock", Name);
            json.WriteString("owner", Owner);
        }
    }
}
