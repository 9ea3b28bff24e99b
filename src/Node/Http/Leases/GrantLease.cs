using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Leases;

/// <summary><c>POST /v1/leases</c> <c>{"ttl":"10s","owner":"…"}</c>: makes a lease.</summary>
internal static class GrantLease
{
    /// <summary>Answers the request.</summary>
    public static async ValueTask AnswerAsync(Call call)
    {
        if ((call.Query.RefuseRest() ?? LeasePath.RefuseOptions(call.Options)) is { } wrong)
        {
            await call.RefuseAsync(wrong);
            return;
        }

        var (problem, body) = await RequestBody.ReadJsonAsync(call, call.Api.Options.MaxValue);
        if (problem is not null)
        {
            await call.RefuseAsync(problem);
            return;
        }

        problem = Read(body, out var grant);
        if (problem is not null)
        {
            await call.RefuseAsync(problem);
            return;
        }

        await WritePath.RunAsync(call, new LeaseGrant(grant with { On = LeaseScopes.OfMaker(call) }), body);
    }

    private static Problem? Read(byte[] body, out Operation.GrantLease grant)
    {
        grant = new Operation.GrantLease(0, null);
        if (StrictJson.Check(body) is { } fault)
        {
            return Problem.Malformed(fault.Place.Length == 0 ? "body" : fault.Place, $"{(fault.Place.Length == 0 ? "the body" : fault.Place)} {fault.Detail}");
        }

        using var json = JsonDocument.Parse(body, StrictJson.Options);
        if (json.RootElement.ValueKind != JsonValueKind.Object)
        {
            return Problem.Malformed("body", """the body is no JSON object: {"ttl":"10s"} is expected""");
        }

        (string? ttl, string? owner) = (null, null);
        foreach (var member in json.RootElement.EnumerateObject())
        {
            if (member.Name is not ("ttl" or "owner"))
            {
                return Problem.Malformed(member.Name, $"'{member.Name}' is no member of a lease: ttl, owner");
            }

            if (member.Value.ValueKind != JsonValueKind.String)
            {
                return Problem.Malformed(member.Name, $"{member.Name} is a string{(member.Name == "ttl" ? ": \"10s\"" : "")}");
            }

            (ttl, owner) = member.Name == "ttl" ? (member.Value.GetString(), owner) : (ttl, member.Value.GetString());
        }

        if (ttl is null)
        {
            return Problem.Malformed("ttl", "ttl is missing: how long the lease lasts without a renewal");
        }

        var problem = LeaseChecks.ReadTtl(ttl, out var milliseconds) ?? (owner is null ? null : LeaseChecks.CheckOwner(owner));
        grant = new Operation.GrantLease(milliseconds, owner);
        return problem;
    }
}
