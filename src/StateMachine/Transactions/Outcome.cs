using System.Collections.Immutable;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine;

/// <summary>What a transaction did. A rejection or a failure is an outcome too, and never an exception.</summary>
/// <param name="Revision">The store's revision after the transaction: its own when it changed something.</param>
public abstract record Outcome(long Revision)
{
    /// <summary>A row was written.</summary>
    /// <param name="Version">How often the row was written since it was created: 1 for a new row.</param>
    public sealed record Written(long Revision, long Version) : Outcome(Revision);

    /// <summary>Rows were removed: one for a delete, any number (0 too) for a range.</summary>
    /// <param name="Revision">The revision of this transaction, or the store's when nothing was there.</param>
    public sealed record Deleted(long Revision, long Count) : Outcome(Revision);

    /// <summary>A delete without a precondition found no row: nothing changed.</summary>
    public sealed record Absent(long Revision) : Outcome(Revision);

    /// <summary>The precondition does not hold: nothing changed.</summary>
    /// <param name="RowRevision">The revision of the row's last change; 0 when there is no row.</param>
    public sealed record Rejected(long Revision, long RowRevision) : Outcome(Revision);

    /// <summary>A transaction of several operations took one of its branches.</summary>
    /// <param name="Revision">The revision of this transaction, or the store's when nothing changed.</param>
    /// <param name="Results">What each operation of the branch did, in their order.</param>
    public sealed record Transacted(long Revision, bool Succeeded, ImmutableArray<OperationResult> Results)
        : Outcome(Revision);

    /// <summary>A transaction failed: nothing changed.</summary>
    /// <param name="Operation">Which operation of the branch taken failed, from 0; -1 when it was none of them.</param>
    /// <param name="Detail">What exactly, for people.</param>
    public sealed record Failed(long Revision, FailureKind Kind, int Operation, string Detail, bool InElse = false)
        : Outcome(Revision)
    {
        /// <summary>The arguments of <see cref="FailureKind.PathMismatch"/>, which has no detail.</summary>
        public PathMismatch? Mismatch { get; init; }
    }

    /// <summary>The writer does not hold a lock that it named, or that guards what it wrote: nothing changed.</summary>
    /// <param name="Fence">The number of the present holder's grant; 0 when nobody holds the lock.</param>
    public sealed record Fenced(long Revision, string Lock, long Fence) : Outcome(Revision);

    /// <summary>The request was already applied under the same idempotency key: nothing changed.</summary>
    public sealed record Replayed(long Revision, Outcome First) : Outcome(Revision);

    /// <summary>A different request has already used the same idempotency key: nothing changed.</summary>
    public sealed record KeyReused(long Revision) : Outcome(Revision);
}
