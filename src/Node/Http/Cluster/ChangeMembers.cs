using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Membership;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary><c>/v1/members</c>: lists and changes the members. The leader serves these requests.</summary>
internal static class ChangeMembers
{
    private const int MaximumBodyBytes = 4096;

    /// <summary>Handles <c>GET /v1/members</c>.</summary>
    public static ValueTask ListAsync(Call call) =>
        call.Query.RejectUnknown() is { } problem
            ? call.RejectAsync(problem)
            : ClusterRequests.ChangeMembersAsync(call, change: null, body: default);

    /// <summary>Handles <c>POST /v1/members</c>.</summary>
    public static async ValueTask AddAsync(Call call)
    {
        var (problem, body, fields) = await ReadAsync(call);
        MemberChange.Add? addition = null;
        problem ??= MemberInput.ReadAddition(fields!, out addition);
        if (problem is not null)
        {
            await call.RejectAsync(problem);
            return;
        }

        await ClusterRequests.ChangeMembersAsync(call, addition, body);
    }

    /// <summary>Handles <c>PATCH /v1/members/{id}</c>.</summary>
    public static async ValueTask AlterAsync(Call call)
    {
        var (problem, body, fields) = CheckName(call) is { } fault ? (fault, [], null) : await ReadAsync(call);
        // A member's zone and weight belong to the placement of tables, and are no change of Raft's configuration.
        if (problem is null && MemberInput.SpecifiesPlacement(fields!))
        {
            await (
                RequestAccess.CheckRight(call, Right.Admin) is { } forbidden
                    ? call.RejectAsync(forbidden)
                    : call.Api.LeaderlessRows.PlaceMemberAsync(call, Routes.MemberOf(call), fields!, body)
            );
            return;
        }

        MemberChange.Alter? alteration = null;
        problem ??= MemberInput.ReadAlteration(Routes.MemberOf(call), fields!, out alteration);
        if (problem is not null)
        {
            await call.RejectAsync(problem);
            return;
        }

        await ClusterRequests.ChangeMembersAsync(call, alteration, body);
    }

    /// <summary>Handles <c>DELETE /v1/members/{id}</c>.</summary>
    public static ValueTask RemoveAsync(Call call)
    {
        // With dead=true, a member that does not respond is removed without handing its rows over.
        var flagProblem = call.Query.TakeFlag("dead", out var isDead);
        if ((CheckName(call) ?? flagProblem ?? call.Query.RejectUnknown("dead")) is { } problem)
        {
            return call.RejectAsync(problem);
        }

        var removal = new MemberChange.Remove(Routes.MemberOf(call)) { IsDead = isDead };
        return ClusterRequests.ChangeMembersAsync(call, removal, body: default);
    }

    /// <summary>
    /// Handles <c>POST /v1/cluster/upgrade</c>: lets the cluster use the newest format of log entries that this node
    /// knows. That format's number is the state version.
    /// </summary>
    public static ValueTask FinishUpgradeAsync(Call call) =>
        call.Query.RejectUnknown() is { } problem
            ? call.RejectAsync(problem)
            : ClusterRequests.ChangeMembersAsync(call, new MemberChange.Raise(EntryCodec.Format), body: default);

    /// <summary>Writes the list of members, which is the response to a change too.</summary>
    public static ValueTask WriteResponseAsync(Call call, Result.MembersListed members)
    {
        var body = JsonSerializer.SerializeToUtf8Bytes(members.Body, MembersJson.Default.MembersBody);
        call.SetHeaders(
            members.IsAdded ? StatusCodes.Status201Created : StatusCodes.Status200OK,
            call.Api.Store.Applied.Revision
        );
        call.Response.ContentType = "application/json";
        CacheHeaders.ForbidStoring(call.Response);
        return call.EndAsync(body);
    }

    private static Problem? CheckName(Call call) =>
        Routes.MemberOf(call) is var id && NodeName.IsValid(id)
            ? null
            : Problem.Malformed("id", $"the id '{id}' is not a valid member name: it must have {NodeName.Form}");

    /// <summary>
    /// Returns the raw body, for forwarding to the leader, and its parsed fields. Both are valid only if there is no
    /// problem.
    /// </summary>
    private static async ValueTask<(Problem? Problem, byte[] Body, Dictionary<string, string>? Fields)> ReadAsync(
        Call call
    )
    {
        if (call.Query.RejectUnknown() is { } unknown)
        {
            return (unknown, [], null);
        }

        var (problem, body) = await RequestBody.ReadJsonAsync(call, MaximumBodyBytes);
        if (problem is not null)
        {
            return (problem, [], null);
        }

        problem = MemberInput.ReadFields(body, out var fields);
        return (problem, body, fields);
    }
}
