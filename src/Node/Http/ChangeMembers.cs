using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Membership;

namespace RaftCluster.Node.Http;

/// <summary><c>/v1/members</c>: who the members are, as the leader sees them, and changes of that, which the leader makes.</summary>
internal static class ChangeMembers
{
    private const int MaximumBody = 4096;

    /// <summary>Answers <c>GET /v1/members</c>.</summary>
    public static ValueTask ShowAsync(Call call) => call.Query.RefuseRest() is { } problem
        ? call.RefuseAsync(problem)
        : AnswerAsync(call, change: null, body: default);

    /// <summary>Answers <c>POST /v1/members</c>.</summary>
    public static async ValueTask AddAsync(Call call)
    {
        var (problem, body, fields) = await ReadAsync(call);
        MemberChange.Add? addition = null;
        problem ??= MemberInput.ReadAddition(fields!, out addition);
        if (problem is not null)
        {
            await call.RefuseAsync(problem);
            return;
        }

        await AnswerAsync(call, addition, body);
    }

    /// <summary>Answers <c>PATCH /v1/members/{id}</c>.</summary>
    public static async ValueTask AlterAsync(Call call)
    {
        var (problem, body, fields) = NameFault(call) is { } fault ? (fault, [], null) : await ReadAsync(call);
        MemberChange.Alter? alteration = null;
        problem ??= MemberInput.ReadAlteration(Routes.MemberOf(call), fields!, out alteration);
        if (problem is not null)
        {
            await call.RefuseAsync(problem);
            return;
        }

        await AnswerAsync(call, alteration, body);
    }

    /// <summary>Answers <c>DELETE /v1/members/{id}</c>.</summary>
    public static ValueTask RemoveAsync(Call call) => (NameFault(call) ?? call.Query.RefuseRest()) is { } problem
        ? call.RefuseAsync(problem)
        : AnswerAsync(call, new MemberChange.Remove(Routes.MemberOf(call)), body: default);

    private static ValueTask AnswerAsync(Call call, MemberChange? change, ReadOnlyMemory<byte> body) => LeaderCalls.AnswerAsync(
        call,
        async (call, cancellation) =>
        {
            var answer = change is null ? null : await call.Api.Consensus.ChangeMembersAsync(change, cancellation);
            if (answer is MembershipAnswer.NotLeader)
            {
                return false;
            }

            await ShowAsync(call, answer);
            return true;
        },
        body,
        // Sent again, a change whose fate is not known might be made twice.
        isRepeatable: false);

    private static ValueTask ShowAsync(Call call, MembershipAnswer? answer) => answer switch
    {
        null => ShowMembersAsync(call, StatusCodes.Status200OK),
        MembershipAnswer.Done { Changed: true } when call.Method == HttpMethods.Post => ShowMembersAsync(call, StatusCodes.Status201Created),
        MembershipAnswer.Done => ShowMembersAsync(call, StatusCodes.Status200OK),
        _ => call.RefuseAsync(ClusterRequests.ProblemOf(answer)),
    };

    private static ValueTask ShowMembersAsync(Call call, int code)
    {
        var body = JsonSerializer.SerializeToUtf8Bytes(ClusterRequests.Members(call.Api), MembersJson.Default.MembersBody);
        call.SetHeaders(code, call.Api.Store.Applied.Revision);
        call.Response.ContentType = "application/json";
        call.Response.Headers.CacheControl = "no-store";
        return call.EndAsync(body);
    }

    private static Problem? NameFault(Call call) => Routes.MemberOf(call) is var id && NodeName.IsValid(id)
        ? null
        : Problem.Malformed("id", $"the id '{id}' is no member's name: {NodeName.Form}");

    /// <summary>The body as it came, for the leader, and its fields.</summary>
    private static async ValueTask<(Problem? Problem, byte[] Body, Dictionary<string, string>? Fields)> ReadAsync(Call call)
    {
        if (call.Query.RefuseRest() is { } unknown)
        {
            return (unknown, [], null);
        }

        var (problem, body) = await RequestBody.ReadJsonAsync(call, MaximumBody);
        if (problem is not null)
        {
            return (problem, [], null);
        }

        problem = MemberInput.ReadFields(body, out var fields);
        return (problem, body, fields);
    }
}
