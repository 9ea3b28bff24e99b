using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>Routes HTTP requests for leaderless tables, and for a member's placement, to their endpoints.</summary>
internal sealed class LeaderlessHandlers : ILeaderlessHandlers
{
    public ValueTask ServeRowsAsync(Call call, Table table) => AdmitAsync(call, table, table, DispatchAsync);

    public Task? TryTransact(Call call, TransactionInput input, byte[] body) =>
        ReplicaTransaction.TableOf(call, input) is { } table
            ? AdmitAsync(call, table, (table, input, body), TransactAsync).AsTask()
            : null;

    public ValueTask PlaceMemberAsync(Call call, string member, Dictionary<string, string> fields, byte[] body) =>
        ReadPlacement(member, fields, out var zone, out var weight) is { } error
            ? call.RejectAsync(error)
            : PlacementRequests.SetMemberAsync(call, member, zone, weight, body);

    /// <summary>
    /// Every request for rows passes here. The Raft log can't deduplicate leaderless writes, so a hedged attempt is
    /// rejected, and a write that another node has forwarded (it has an <c>Origin</c>) is first recorded in the log.
    /// </summary>
    private static ValueTask AdmitAsync<T>(Call call, Table table, T target, Func<Call, T, ValueTask> serve) =>
        ReplicaParameters.RejectHedge(call) is { } hedged ? call.RejectAsync(hedged)
        : call.Origin is null && !call.Api.AccessProof.IsNeeded(call, table, call.IsWrite) ? serve(call, target)
        : CheckAndServeAsync(call, table, target, serve);

    private static async ValueTask CheckAndServeAsync<T>(
        Call call,
        Table table,
        T target,
        Func<Call, T, ValueTask> serve
    )
    {
        if (await call.Api.AccessProof.CheckAsync(call, table, call.IsWrite) is { } unproven)
        {
            await call.RejectAsync(unproven);
            return;
        }

        // A follower that does not know the table yet forwards the write to the leader, and sends it again if the log
        // shows no trace of it. So an empty entry must commit first. If it doesn't, no row is written, and NotLeader
        // says so.
        await (
            call.Origin is null || await LeaderChecks.TryBypassLogAsync(call)
                ? serve(call, target)
                : call.RespondAsync(new Result.NotLeader())
        );
    }

    private static ValueTask DispatchAsync(Call call, Table table) =>
        (call.Route!.NamesOneItem, call.Method) switch
        {
            (true, "PUT") => LeaderlessRowEndpoint.PutAsync(call, table),
            (true, "PATCH") => LeaderlessRowEndpoint.PatchAsync(call, table),
            (true, "DELETE") => LeaderlessRowEndpoint.DeleteAsync(call, table),
            (true, _) => LeaderlessRowEndpoint.GetAsync(call, table),
            (false, "POST") => LeaderlessRowEndpoint.PutAsync(call, table, key: null),
            (false, "DELETE") => call.RejectAsync(TableChecks.NoRangeDelete(table)),
            (false, _) => LeaderlessRowsEndpoint.GetAsync(call, table),
        };

    private static ValueTask TransactAsync(Call call, (Table Table, TransactionInput Input, byte[] Body) write) =>
        RequestBody.ReserveForDefaults(call, write.Table) is { } problem
            ? call.RejectAsync(problem)
            : ReplicaTransaction.RunAsync(
                call,
                write.Table,
                write.Input,
                write.Body,
                ReplicaParameters.RetryInfoOf(call)
            );

    private static Problem? ReadPlacement(
        string id,
        Dictionary<string, string> fields,
        out string? zone,
        out int? weight
    )
    {
        zone = fields.GetValueOrDefault("zone");
        weight = null;
        // Besides zone and weight, the body may only repeat the member's id.
        bool IsAllowed(string name) => name is "zone" or "weight" || (name == "id" && fields[name] == id);
        if (fields.Keys.FirstOrDefault(name => !IsAllowed(name)) is { } other)
        {
            return Problem.Malformed(
                other,
                $"{other} can't be changed together with zone and weight: send two requests"
            );
        }

        if (MemberInput.ReadNumber(fields, "weight", MemberPlacement.MaxWeight, out weight) is { } badWeight)
        {
            return badWeight;
        }

        return zone is null || NodeName.IsValid(zone)
            ? null
            : Problem.Malformed("zone", $"the zone '{zone}' is not a valid name: {NodeName.Form}");
    }
}
