using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Membership;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary><c>/v1/members</c>: lists and changes the members. The leader serves these requests.</summary>
internal static class ChangeMembers
{
    private const int MaximumBody = 4096;

    /// <summary>Handles <c>GET /v1/members</c>.</summary>
    public static ValueTask ShowAsync(Call call) => call.Query.RefuseRest() is { } problem
        ? call.RefuseAsync(problem)
        : ClusterRequests.ChangeMembersAsync(call, change: null, body: default);

    /// <summary>Handles <c>POST /v1/members</c>.</summary>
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

        await ClusterRequests.ChangeMembersAsync(call, addition, body);
    }

    /// <summary>Handles <c>PATCH /v1/members/{id}</c>.</summary>
    public static async ValueTask AlterAsync(Call call)
    {
        var (problem, body, fields) = NameFault(call) is { } fault ? (fault, [], null) : await ReadAsync(call);
        if (problem is null && MemberInput.StatesPlace(fields!))
        {
            await (MemberInput.ReadPlace(Routes.MemberOf(call), fields!, out var zone, out var weight) is { } wrong
                ? call.RefuseAsync(wrong)
                : PlacementRequests.SetMemberAsync(call, Routes.MemberOf(call), zone, weight, body));
            return;
        }

        MemberChange.Alter? alteration = null;
        problem ??= MemberInput.ReadAlteration(Routes.MemberOf(call), fields!, out alteration);
        if (problem is not null)
        {
            await call.RefuseAsync(problem);
            return;
        }

        await ClusterRequests.ChangeMembersAsync(call, alteration, body);
    }

    /// <summary>Handles <c>DELETE /v1/members/{id}</c>.</summary>
    public static ValueTask RemoveAsync(Call call)
    {
        var unclear = call.Query.TakeSwitch("dead", out var isDead);
        if ((NameFault(call) ?? unclear ?? call.Query.RefuseRest("dead")) is { } problem)
        {
            return call.RefuseAsync(problem);
        }

        var removal = new MemberChange.Remove(Routes.MemberOf(call)) { IsDead = isDead };
        return ClusterRequests.ChangeMembersAsync(call, removal, body: default);
    }

    /// <summary>Handles <c>POST /v1/cluster/upgrade</c>.</summary>
    public static ValueTask FinishUpgradeAsync(Call call) => call.Query.RefuseRest() is { } problem
        ? call.RefuseAsync(problem)
        : ClusterRequests.ChangeMembersAsync(call, new MemberChange.Raise(EntryCodec.Format), body: default);

    public static ValueTask ShowMembersAsync(Call call, Result.MembersListed members)
    {
        var body = JsonSerializer.SerializeToUtf8Bytes(members.Body, MembersJson.Default.MembersBody);
        call.SetHeaders(members.IsAdded ? StatusCodes.Status201Created : StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        call.Response.ContentType = "application/json";
        call.Response.Headers.CacheControl = "no-store";
        return call.EndAsync(body);
    }

    private static Problem? NameFault(Call call) => Routes.MemberOf(call) is var id && NodeName.IsValid(id)
        ? null
        : Problem.Malformed("id", $"the id '{id}' is no member's name: {NodeName.Form}");

    /// <summary>Returns the raw body, for forwarding to the leader, and its parsed fields.</summary>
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
