using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Http.Sites;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Batches;

/// <summary>
/// <c>POST /v1/batch</c>: many writes in one request, proposed together in their order, each decided by itself. What a request
/// costs apart from the write (its head, its way through the server, its answer) is paid once for all of them.
/// </summary>
internal static class WriteBatch
{
    /// <summary>Answers the request.</summary>
    public static async ValueTask AnswerAsync(Call call)
    {
        var problem = call.Query.RefuseRest() ?? RefuseHeaders(call.Terms);
        JsonRequest? request = null;
        if (problem is null)
        {
            (problem, request) = await JsonRequest.ReadAsync(call, RequestBody.Longest, JsonRequest.Types);
        }

        using (request)
        {
            BatchItem[] items = [];
            if (problem is null && BatchWrite.Read(request!.Json, call.Api.Options.MaxValue, out items) is { } fault)
            {
                problem = Refusals.OfInput(fault);
            }

            problem ??= RequestAccess.OfBatch(call, items);

            await (problem is not null ? call.RefuseAsync(problem)
                : HomeRequest.Of(call, items.Select(static item => item.Input)) is { } home ? home.TransactAsync(request!.Body)
                : AnswerAsync(call, items, request!.Body));
        }
    }

    private static async ValueTask AnswerAsync(Call call, BatchItem[] items, byte[] body)
    {
        call.HasKeys = Array.TrueForAll(items, item => item.Key is not null);
        using var deadline = Deadline.Start(call.Terms.Wait, call.Api.Time);
        for (var tries = 0; ; tries++)
        {
            var leads = call.Api.Consensus.Leadership.Role == Role.Leader;
            if (leads)
            {
                var decisions = await BatchWrite.DecideAsync(call, items, deadline);
                if (Array.Exists(decisions, decision => decision.Proposal is not Proposal.NotLeader))
                {
                    await ShowAsync(call, items, decisions);
                    return;
                }
            }

            if (await Writes.ElsewhereAsync(call, body, deadline, tries, isRefusedHere: leads, new ByThemselves(items)))
            {
                return;
            }
        }
    }

    private static ValueTask ShowAsync(Call call, BatchItem[] items, Decision[] decisions)
    {
        var revision = BatchWrite.Latest(decisions) ?? call.Api.Store.Applied.Revision;
        call.IsFresh = Array.Exists(decisions, decision => decision.Proposal is Proposal.Done);
        call.SetHeaders(StatusCodes.Status200OK, revision);
        return call.EndJsonAsync(json =>
        {
            json.WriteNumber("revision", revision);
            json.WriteStartArray("items");
            for (var at = 0; at < items.Length; at++)
            {
                json.WriteStartObject();
                Write(json, call, items[at], decisions[at]);
                json.WriteEndObject();
            }

            json.WriteEndArray();
        });
    }

    private static void Write(Utf8JsonWriter json, Call call, BatchItem item, Decision decision)
    {
        var problem = decision.Refusal ?? Refusals.OfProposal(decision.Proposal!, item.Key is not null);
        var outcome = (decision.Proposal as Proposal.Done)?.Outcome;
        if (outcome is Outcome.Replayed replayed)
        {
            json.WriteBoolean("replayed", true);
            outcome = replayed.First;
        }

        problem ??= outcome is null ? null : Refusals.Of(outcome, item, call.Terms, call.Caller);
        if (problem is not null)
        {
            var status = Statuses.Of(problem.Code);
            json.WriteNumber("status", status);
            json.WritePropertyName("problem");
            call.Write(json, item.Place(problem), status, problem.Revision ?? call.Api.Store.Applied.Revision);
        }
        else if (outcome is null)
        {
            var accepted = (Proposal.Accepted)decision.Proposal!;
            json.WriteNumber("status", StatusCodes.Status202Accepted);
            json.WriteBoolean("accepted", true);
            json.WriteNumber("index", accepted.Index);
            json.WriteNumber("term", accepted.Term);
        }
        else
        {
            json.WriteNumber("status", item.MadeRow(outcome) ? StatusCodes.Status201Created : StatusCodes.Status200OK);
            item.Write(json, outcome);
        }
    }

    /// <summary>The items, proposed without their request.</summary>
    private sealed class ByThemselves(BatchItem[] items) : Shortcut
    {
        protected override IReadOnlyList<ReadOnlyMemory<byte>>? Transactions(Call call)
        {
            var transactions = new ReadOnlyMemory<byte>[items.Length];
            for (var at = 0; at < items.Length; at++)
            {
                if (items[at].Ahead(call) is not { IsEmpty: false } transaction)
                {
                    return null;
                }

                transactions[at] = Proposals.Frame(BatchWrite.KeyOf(call, items[at]), call.Terms, transaction);
            }

            return transactions;
        }

        protected override ValueTask ShowAsync(Call call, Proposal[] answers) =>
            WriteBatch.ShowAsync(call, items, [.. answers.Select(answer => new Decision(answer, null))]);
    }

    private static Problem? RefuseHeaders(RequestTerms terms) =>
        terms.IdempotencyKey is not null
            ? Problem.Malformed(HeaderNames.IdempotencyKey, "Idempotency-Key is of one write; each item of a batch has an idempotencyKey of its own")
            : DeleteRange.Conditions(terms) is { } header
                ? Problem.Malformed(header, $"{header} is about one row; an item that is a transaction has conditions of its own")
                : null;
}
