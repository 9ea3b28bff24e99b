using System.Collections.Concurrent;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Connects rooms (open Yjs documents) to the node: it checks that a room may stay open, and stores the room's writes
/// through the Raft log. When either fails, it returns how to close the editors' connections.
/// </summary>
internal sealed partial class RoomHost(NodeServices node) : IRoomHost
{
    private const int MaximumWarnedTables = 10_000;

    // The set of tables for which the warning about dropped content was logged, so that it is logged once for each.
    private readonly ConcurrentDictionary<string, bool> _warnedTables = new(StringComparer.Ordinal);

    /// <summary>
    /// Why a document can't stay open; null when it can. This node must still lead in <paramref name="term"/>, in which
    /// the room was opened, and the table must still be able to hold documents.
    /// </summary>
    public CloseReason? Check(DocumentName name, long term)
    {
        if (node.Consensus.LedTerm != term)
        {
            return CloseReason.LeaderChanged;
        }

        return DocumentRequests.CheckTable(name, RequestRouter.Find(node, name.Table)) is { } problem
            ? DocumentRequests.ClosingOf(problem)
            : null;
    }

    /// <summary>Proposes a write. Returns why it was not committed, or may not have been; null when it was.</summary>
    public async ValueTask<CloseReason?> WriteAsync(DocumentName name, RoomWrite write)
    {
        var request = new InternalRequest(node);
        var change = new DocumentWrite(name, write);
        using var deadline = Deadline.Start(node.Options.Wait, node);
        var decision = await Proposals.DecideAsync(request, change, key: null, deadline);
        // A write requires that one of the document's rows, its witness, still exists, so that it can't bring a deleted
        // document back. If that row is gone, retry with another one. If there is none, the document was deleted.
        while (decision.Proposal is Proposal.Done { Outcome: Outcome.Transacted { Succeeded: false } failed })
        {
            if (!change.TryOtherWitness(failed))
            {
                return CloseReason.Removed;
            }

            decision = await Proposals.DecideAsync(request, change, key: null, deadline);
        }

        var problem = decision.Proposal switch
        {
            // It was rejected before it was proposed.
            null => decision.Rejection,
            Proposal.Done done => Rejections.Of(done.Outcome, change, request.Options, caller: null),
            var other => Rejections.OfProposal(other, isRetryable: true),
        };
        if (problem is null)
        {
            WarnOfEffects(name, write);
        }

        // A standby, or a site that is still catching up with the others, can't write some shared rows yet. That ends
        // by itself, although its problem code, NotHome, is otherwise permanent.
        var isSiteCatchingUp =
            decision.Proposal is Proposal.Done { Outcome: Outcome.Failed { Kind: var kind } } && kind.IsOfSiteState();

        // Editors reconnect after the close codes Restart and Later. A permanent rejection has the code Rejected plus
        // an HTTP status. IsForSpace tells the room that a fold may help: replacing the document's many rows with one
        // editor's complete state, which is usually smaller.
        return problem switch
        {
            null => null,
            { Code: ProblemCode.NoLeader or ProblemCode.CommitTimeout } => new(CloseReason.Restart, problem.Detail),
            { Code: ProblemCode.QuotaExceeded } => new(CloseReason.Later, problem.Detail) { IsForSpace = true },
            _ when isSiteCatchingUp => new(CloseReason.Later, problem.Detail),
            { Code: ProblemCode.Fenced } => new(CloseReason.Rejected + 409, "a lock guards the document's rows"),
            _ => DocumentRequests.ClosingOf(problem),
        };
    }

    public void Fail(StorageException failure)
    {
        LogFailure(node.Log, failure);
        if (!node.Consensus.TryContain(failure))
        {
            node.Consensus.Fail(failure);
        }
    }

    /// <summary>Logs a warning about effects that only the application can know to be intended.</summary>
    private void WarnOfEffects(DocumentName name, RoomWrite write)
    {
        if (write.BeginsFromCopy)
        {
            LogCopy(node.Log, name.Name, name.Table);
        }

        if (write.DropsContent && _warnedTables.Count < MaximumWarnedTables && _warnedTables.TryAdd(name.Table, true))
        {
            LogDroppedContent(node.Log, name.Table, name.Name);
        }
    }

    [LoggerMessage(
        31,
        LogLevel.Warning,
        "The document {Name} of {Table} had no rows, and an editor has stored its copy. If this has brought back a "
            + "deleted document, delete it again and leave the marker row 'removed'"
    )]
    private static partial void LogCopy(ILogger logger, string name, string table);

    [LoggerMessage(
        32,
        LogLevel.Warning,
        "Document compaction (folding) discards the deleted content of documents in {Table}, starting with {Name}. "
            + "If the app reads old versions, give each document the row 'keep-versions'"
    )]
    private static partial void LogDroppedContent(ILogger logger, string table, string name);

    [LoggerMessage(3, LogLevel.Error, "An open document (room) failed with an internal error")]
    private static partial void LogFailure(ILogger logger, Exception failure);
}
