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
    public static async ValueTask<Proposal> TellAsync(
        Proposer proposer, ReadOnlyMemory<byte> transaction, Durability durability, TimeProvider time, bool held,
        CancellationToken cancellation)
    {
        using var span = NodeTrace.Begin(Spans.Propose);
        PendingProposal? pending = null;
        var answer = await proposer.ProposeAsync(transaction, durability, taken => pending = taken, cancellation, held).ConfigureAwait(false);
        if (span is not { IsAllDataRequested: true })
        {
            return answer;
        }

        _ = span.SetTag(SpanAttributes.TransactionBytes, transaction.Length).SetTag(SpanAttributes.Result, Word(answer));
        if (pending?.Batch is { } batch)
        {
            _ = span.SetTag(SpanAttributes.BatchTransactions, batch.Proposals.Length);
            if (answer is Proposal.Done && batch.AppliedBy > 0)
            {
                NodeTrace.Tell(Spans.Commit, span, batch.ProposedAt, batch.AppliedFrom, time);
                NodeTrace.Tell(Spans.Apply, span, batch.AppliedFrom, batch.AppliedBy, time);
            }
        }

        switch (answer)
        {
            case Proposal.Done done:
                TellPlace(span, done.Index, done.Term);
                break;
            case Proposal.Accepted accepted:
                TellPlace(span, accepted.Index, accepted.Term);
                break;
            default:
                _ = span.SetTag(SpanAttributes.ErrorType, Word(answer)).SetStatus(ActivityStatusCode.Error);
                break;
        }

        return answer;
    }

    private static void TellPlace(Activity span, long index, long term) =>
        _ = span.SetTag(SpanAttributes.Index, index).SetTag(SpanAttributes.Term, term);

    private static string Word(Proposal answer) => answer switch
    {
        Proposal.Done => "done",
        Proposal.Accepted => "accepted",
        Proposal.NotLeader => "not-leader",
        Proposal.Overloaded => "overloaded",
        Proposal.TooNew => "too-new",
        Proposal.NoRoom => "no-room",
        _ => "unknown",
    };
}
