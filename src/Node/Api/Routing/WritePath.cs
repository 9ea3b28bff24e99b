using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The way of every write: proposed here when this node leads, sent to the leader otherwise.</summary>
internal static class WritePath
{
    /// <summary>Answers a write.</summary>
    /// <param name="request">The request.</param>
    /// <param name="write">What it wants changed.</param>
    /// <param name="body">The request's body, for a request that must go on to the leader.</param>
    public static ValueTask RunAsync(RequestContext request, Write write, ReadOnlyMemory<byte> body) =>
        RequestAccess.Of(request, write) is { } forbidden ? request.RefuseAsync(forbidden) : ServeAsync(request, write, body);

    private static async ValueTask ServeAsync(RequestContext request, Write write, ReadOnlyMemory<byte> body)
    {
        using var deadline = request.StartDeadline();
        for (var tries = 0; ; tries++)
        {
            var leads = request.Node.Consensus.Leadership.Role == Role.Leader;
            if (leads)
            {
                var decision = await write.DecideAsync(request, KeyOf(request, body.Span), deadline);
                if (write.IsTriedAnew(decision))
                {
                    decision = await Proposals.DecideAsync(request, write, key: null, deadline);
                }

                if (decision.Proposal is not Proposal.NotLeader)
                {
                    await FinishAsync(request, write.ResultOf(request, decision));
                    return;
                }
            }

            if (await Forwarding.TryWriteAsync(request, body, deadline, tries, isRefusedHere: leads, new ByItself(write, body)) is { } result)
            {
                await request.AnswerAsync(result);
                return;
            }
        }
    }

    /// <summary>Gives the caller only a result that is final.</summary>
    private static ValueTask FinishAsync(RequestContext request, Result result) => result switch
    {
        Result.Pending pending => AwaitAsync(request, pending),
        Result.Again => default,
        _ => request.AnswerAsync(result),
    };

    private static async ValueTask AwaitAsync(RequestContext request, Result.Pending pending) => await FinishAsync(request, await pending.Final);

    /// <summary>The name of a request whose outcome is to be kept; null when it has none.</summary>
    /// <param name="request">The request.</param>
    /// <param name="body">Its body.</param>
    private static IdempotencyOptions? KeyOf(RequestContext request, ReadOnlySpan<byte> body) =>
        request.Options.IdempotencyKey is { } key ? Proposals.KeyOf(request, key, request.HashOf(body)) : null;

    /// <summary>One write, proposed without its request.</summary>
    private sealed class ByItself(Write write, ReadOnlyMemory<byte> body) : ForwardedProposal
    {
        public override bool IsSingleWrite => true;

        protected override IReadOnlyList<ReadOnlyMemory<byte>>? Transactions(RequestContext request) =>
            request.RefusalUnlessKnown is null && write.Ahead(request) is { IsEmpty: false } transaction
                ? [Proposals.Frame(KeyOf(request, body.Span), request.Options, transaction)]
                : null;

        protected override ValueTask<bool> CanConcludeAsync(RequestContext request, Proposal[] answers, Deadline deadline) =>
            answers[0] is Proposal.Done done ? write.CanConcludeAsync(request, done.Outcome, deadline) : new(true);

        protected override ValueTask AnswerAsync(RequestContext request, Proposal[] answers) =>
            request.AnswerAsync(write.ResultOf(request, new Decision(answers[0], null)));
    }
}
