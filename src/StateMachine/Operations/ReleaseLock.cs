using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>Releases a lock, ends the holder's lease, and grants the lock to the first waiter.</summary>
    /// <param name="Owner">The owner that must hold the lock; null to skip this check.</param>
    /// <param name="Fence">The number of the grant that the holder must have; 0 to skip this check.</param>
    /// <param name="Force">Whether to release the lock regardless of its holder.</param>
    /// <param name="DropGuard">Whether to drop the lock's guards, so that anyone may write those keys.</param>
    public sealed record ReleaseLock(string Name, string? Owner, long Fence, bool Force, bool DropGuard)
        : Operation(SystemTables.Locks)
    {
        // The flags of the encoded form, in the order in which Write passes them.
        private const int HasOwnerFlag = 1;
        private const int ForceFlag = 2;
        private const int DropGuardFlag = 4;
        private const int FlagCount = 3;

        internal override OperationKind Kind => OperationKind.ReleaseLock;

        internal override string Label => "release-lock";

        internal override bool Grows => false;

        /// <summary>
        /// No keys are checked against scopes and guards, because requests for locks have their own access rules.
        /// </summary>
        public override TouchedKeys[] Touches() => [];

        internal static ReleaseLock Read(scoped ref SpanReader reader)
        {
            var flags = reader.ReadFlags(FlagCount);
            var name = reader.ReadLockName();
            var owner = (flags & HasOwnerFlag) != 0 ? reader.ReadOwner() : null;
            var fence = reader.I64("fence");
            reader.Require(fence >= 0, "fence is negative");
            return new ReleaseLock(name, owner, fence, (flags & ForceFlag) != 0, (flags & DropGuardFlag) != 0);
        }

        internal override void Write(ByteWriter writer)
        {
            Expect.That(Fence >= 0, "a fencing token must not be negative");
            writer.WriteFlags(Owner is not null, Force, DropGuard);
            writer.WriteLockName(Name);
            if (Owner is not null)
            {
                writer.WriteOwner(Owner);
            }

            writer.I64(Fence);
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var rows = context.Rows;
            var key = Encoding.UTF8.GetBytes(Name);
            var row = LockRules.Read(rows, Name);
            var dropsGuards = DropGuard && !row.Guards.IsEmpty;
            if (row.Holder is { } holder && !MayRelease(row, holder))
            {
                // Another owner holds the lock. Nothing changes, and the result names that holder.
                return new OperationResult.LockTaken(holder.Owner, row.Fence, holder.Since);
            }

            if (dropsGuards)
            {
                row = row with { Guards = [] };
                LockRules.Save(rows, key, row);
            }

            if (row.Holder is not null)
            {
                // Ending the holder's lease releases the lock, and grants it to the first waiter.
                LeaseRules.End(rows, [row.Holder.Lease]);
            }

            return new OperationResult.LockReleased(dropsGuards || row.Holder is not null);
        }

        private protected override string Details() =>
            BytesText.Format(Name)
            + (Owner is null ? "" : " of " + BytesText.Format(Owner))
            + (Fence > 0 ? $" with fence {Fence}" : "")
            + (Force ? " by force" : "");

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteString("lock", Name);
            if (Owner is not null)
            {
                json.WriteString("owner", Owner);
            }

            json.WriteNumber("fence", Fence);
            json.WriteBoolean("force", Force);
            json.WriteBoolean("dropGuard", DropGuard);
        }

        /// <summary>Without force, the request must name the owner or the fence, and each must match.</summary>
        public bool MayRelease(LockRow row, LockHolder holder)
        {
            if (Force)
            {
                return true;
            }

            var namesHolder = Owner is not null || Fence > 0;
            var ownerMatches = Owner is null || Owner == holder.Owner;
            var fenceMatches = Fence == 0 || Fence == row.Fence;
            return namesHolder && ownerMatches && fenceMatches;
        }
    }
}

public abstract partial record OperationResult
{
    /// <summary>The result of releasing a lock or leaving its queue.</summary>
    public sealed record LockReleased(bool Released) : OperationResult
    {
        internal static LockReleased Read(scoped ref SpanReader reader) => new(reader.Flag("released"));

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.LockReleased);
            writer.Flag(Released);
        }
    }
}
