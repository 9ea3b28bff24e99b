using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consistency;

namespace RaftCluster.Node.Http;

/// <summary>The way of every read: through the gate, or to the leader.</summary>
internal static class Reads
{
    /// <summary>How long a follower tries by itself before it lets the leader answer.</summary>
    private static readonly TimeSpan _ownTry = TimeSpan.FromSeconds(1);

    /// <summary>Answers a read.</summary>
    public static ValueTask AnswerAsync(Call call, RowsRead read)
    {
        if (call.Terms.IsForwarded && call.Api.Consensus.Leadership.Role != Role.Leader)
        {
            return Forwards.RefuseAsync(call);
        }

        // The common case needs no deadline, and no state machine of its own.
        return ReadAdmission.TryAtOnce(call, read) ? read.ShowAsync(call, call.Api.Store.Read()) : AnswerInTimeAsync(call, read);
    }

    private static async ValueTask AnswerInTimeAsync(Call call, RowsRead read)
    {
        var (api, terms) = (call.Api, call.Terms);
        var mayForward = terms.FallsBackToLeader && !terms.IsForwarded;
        using var deadline = Deadline.Start(terms.Wait, api.Time);
        for (var tries = 0; ; tries++)
        {
            var follows = mayForward && api.Consensus.Leadership.Role != Role.Leader;
            var passage = await ReadAdmission.OpenAsync(call, read, follows ? Shorter(deadline.Left / 2, _ownTry) : deadline.Left);
            if (passage == Passage.Open)
            {
                await (ReadAdmission.Pass(call, read) is { } ahead ? call.RefuseAsync(ahead) : read.ShowAsync(call, api.Store.Read()));
                return;
            }

            if (!mayForward || deadline.IsOver)
            {
                await call.RefuseAsync(ReadAdmission.Refusal(passage, terms));
                return;
            }

            if (await Forwards.TryAsync(call, read.Body, deadline, tries, isRefusedHere: !follows) is { } end)
            {
                if (end.Problem is not null)
                {
                    await call.RefuseAsync(passage == Passage.NotCaughtUp ? ReadAdmission.Refusal(passage, terms) : end.Problem);
                }

                return;
            }
        }
    }

    private static TimeSpan Shorter(TimeSpan left, TimeSpan right) => left < right ? left : right;
}
