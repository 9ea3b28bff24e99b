using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary>The way of every write: proposed here when this node leads, sent to the leader otherwise.</summary>
internal static class Writes
{
    /// <summary>Answers a write.</summary>
    /// <param name="call">The request.</param>
    /// <param name="write">What it wants changed.</param>
    /// <param name="body">The request's body, for a request that must go on to the leader.</param>
    public static async ValueTask AnswerAsync(Call call, Write write, ReadOnlyMemory<byte> body)
    {
        var (api, terms) = (call.Api, call.Terms);
        using var deadline = Deadline.Start(terms.Wait, api.Time);
        for (var tries = 0; ; tries++)
        {
            var leads = api.Consensus.Leadership.Role == Role.Leader;
            if (leads)
            {
                var decision = await Proposals.DecideAsync(call, write, KeyOf(call, body.Span), deadline);
                if (write.IsTriedAnew(decision))
                {
                    decision = await Proposals.DecideAsync(call, write, key: null, deadline);
                }

                if (decision.Proposal is not Proposal.NotLeader)
                {
                    await ResultAnswers.ShowAsync(call, write.ResultOf(call, decision));
                    return;
                }
            }

            if (await ElsewhereAsync(call, body, deadline, tries, isRefusedHere: leads, new ByItself(write, body)))
            {
                return;
            }
        }
    }

    /// <summary>Has a write answered by the node that leads, once this one has turned out not to.</summary>
    /// <param name="call">The request.</param>
    /// <param name="body">Its body.</param>
    /// <param name="deadline">How long it may take.</param>
    /// <param name="tries">How often this was tried before.</param>
    /// <param name="isRefusedHere">Whether this node led when it was asked, and did not take it.</param>
    /// <param name="shortcut">How the leader may do it without seeing the request; null when it must see it.</param>
    /// <returns>Whether it is answered; otherwise nothing was done, and it is worth another try here.</returns>
    public static async ValueTask<bool> ElsewhereAsync(
        Call call, ReadOnlyMemory<byte> body, Deadline deadline, int tries, bool isRefusedHere, Shortcut? shortcut = null)
    {
        if (call.Terms.IsForwarded)
        {
            if (await call.Api.Consensus.LeadsSoonAsync(deadline.Token))
            {
                return false;
            }

            await Forwards.RefuseAsync(call);
            return true;
        }

        if (await Forwards.TryAsync(call, body, deadline, tries, isRefusedHere, shortcut) is not { } end)
        {
            return false;
        }

        if (end.Problem is not null)
        {
            await call.RefuseAsync(end.Problem);
        }

        return true;
    }

    /// <summary>The name of a request whose outcome is to be kept; null when it has none.</summary>
    /// <param name="call">The request.</param>
    /// <param name="body">Its body.</param>
    private static IdempotencyTerms? KeyOf(Call call, ReadOnlySpan<byte> body) =>
        call.Terms.IdempotencyKey is { } key ? Proposals.KeyOf(call, key, RequestHash.Of(call, body)) : null;

    /// <summary>One write, proposed without its request.</summary>
    private sealed class ByItself(Write write, ReadOnlyMemory<byte> body) : Shortcut
    {
        protected override IReadOnlyList<ReadOnlyMemory<byte>>? Transactions(Call call) => write.Ahead(call) is { IsEmpty: false } transaction
            ? [Proposals.Frame(KeyOf(call, body.Span), call.Terms, transaction)]
            : null;

        protected override ValueTask ShowAsync(Call call, Proposal[] answers) =>
            ResultAnswers.ShowAsync(call, write.ResultOf(call, new Decision(answers[0], null)));
    }
}
