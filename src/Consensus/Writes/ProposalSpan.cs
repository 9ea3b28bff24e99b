using System.Diagnostics;
using RaftCluster.Node.Consensus.Telemetry;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>
/// Traces a proposal as spans of its request. Several requests share an entry, so each gets its own spans for the
/// entry's commit and application.
/// </summary>
internal static class ProposalSpan
{
    /// <summary>Proposes a transaction, and records its spans.</summary>
    public static async ValueTask<Proposal> TraceAsync(
        Proposer proposer,
        ReadOnlyMemory<byte> transaction,
        Durability durability,
        TimeProvider time,
        bool deferred,
        ProposalOrigin? origin,
        CancellationToken cancellation
    )
    {
        using var span = NodeTrace.Begin(Spans.Propose);

        // The callback captures the queued proposal, whose batch later has the times of its entry.
        PendingProposal? pending = null;
        var response = await proposer.ProposeAsync(
            transaction,
            durability,
            queued => pending = queued,
            cancellation,
            deferred,
            origin
        );

        // The request is not sampled, so nothing is recorded.
        if (span is not { IsAllDataRequested: true })
        {
            return response;
        }

        _ = span.SetTag(SpanAttributes.TransactionBytes, transaction.Length)
            .SetTag(SpanAttributes.Result, Word(response));
        if (pending?.Batch is { } batch)
        {
            _ = span.SetTag(SpanAttributes.BatchTransactions, batch.Proposals.Length);

            // The timestamps are 0 until the entry is applied here with tracing on.
            if (response is Proposal.Done && batch.ApplyEndedAt > 0)
            {
                NodeTrace.RecordFinished(Spans.Commit, span, batch.ProposedAt, batch.ApplyStartedAt, time);
                NodeTrace.RecordFinished(Spans.Apply, span, batch.ApplyStartedAt, batch.ApplyEndedAt, time);
            }
        }

        switch (response)
        {
            case Proposal.Done done:
                TagPosition(span, done.Index, done.Term);
                break;
            case Proposal.Accepted accepted:
                TagPosition(span, accepted.Index, accepted.Term);
                break;
            default:
                _ = span.SetTag(SpanAttributes.ErrorType, Word(response)).SetStatus(ActivityStatusCode.Error);
                break;
        }

        return response;
    }

    private static void TagPosition(Activity span, long index, long term) =>
        _ = span.SetTag(SpanAttributes.Index, index).SetTag(SpanAttributes.Term, term);

    private static string Word(Proposal response) =>
        response switch
        {
            Proposal.Done => "done",
            Proposal.Accepted => "accepted",
            Proposal.NotLeader => "not-leader",
            Proposal.Overloaded => "overloaded",
            Proposal.TooNew => "too-new",
            Proposal.NoSpace => "no-room",
            _ => "unknown",
        };
}
