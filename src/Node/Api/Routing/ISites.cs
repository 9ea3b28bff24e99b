using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// The core calls this for sites: the clusters that share tables with this one. The rows of such tables go through the
/// log like any others, so these are only further checks and waits.
/// </summary>
internal interface ISites
{
    ISiteSessions Sessions { get; }

    /// <summary>
    /// Whether clients may write. Writes of shared rows carry this site's identity, which it must first establish after
    /// a restart or a restore.
    /// </summary>
    bool HasIdentity { get; }

    /// <returns>False if it was cancelled first.</returns>
    Task<bool> WaitForIdentityAsync(CancellationToken cancellation);

    /// <summary>Rejects a transaction on shared tables that another site could not apply; otherwise null.</summary>
    Problem? CheckSize(IRowReader rows, IEnumerable<Table> tables, Transaction transaction);

    /// <summary>Rejects a lease's renewal or revocation by which a standby would change shared rows.</summary>
    Problem? CheckLease(long lease, bool isRenewal);

    /// <summary>The transaction that replicates a lease's renewal; null if no other site needs it.</summary>
    byte[]? RenewalOf(long lease);

    /// <summary>Lets a definition without <c>sites</c> keep the sharing, unless it is meant to end that.</summary>
    /// <param name="namesRevision">Whether the caller has read the table, and names its revision in If-Match.</param>
    ValidationError? InheritSharing(TableDefinition before, bool namesRevision, ref TableDefinition requested);

    /// <summary>
    /// Waits until a forced definition may take homes from another site. An end of the sharing waits briefly for
    /// another site's copy, and for a response of the table's owner.
    /// </summary>
    /// <returns>The rejection if that takes too long; otherwise null.</returns>
    ValueTask<Problem?> PrepareSharingAsync(
        Table table,
        RequestedDefinition requested,
        bool namesRevision,
        bool isForced,
        Deadline deadline
    );

    /// <summary>Checks a change of a table's sharing, and records its state in the definition.</summary>
    /// <param name="isForced">Whether this site overrules a lost one.</param>
    ValidationError? DecideSharing(
        IRowReader rows,
        Table? existing,
        RequestedDefinition specified,
        bool isForced,
        ref TableDefinition definition
    );

    /// <summary>Reads a page of a shared table's conflicts.</summary>
    /// <param name="start">The first key; null to start at the beginning.</param>
    IReadOnlyList<ConflictView> ListConflicts(IRowReader rows, Table table, byte[]? start, int maxRows);
}
