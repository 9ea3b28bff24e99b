using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Leases;

/// <summary><c>POST /v1/leases</c> <c>{"ttl":"10s","owner":"…"}</c>: creates a lease.</summary>
internal static class GrantLease
{
    public static async ValueTask RespondAsync(Call call)
    {
        if ((call.Query.RejectUnknown() ?? LeasePath.RejectOptions(call.Options)) is { } error)
        {
            await call.RejectAsync(error);
            return;
        }

        var (problem, body) = await RequestBody.ReadJsonAsync(call, call.Api.Options.MaxValue);
        if (problem is not null)
        {
            await call.RejectAsync(problem);
            return;
        }

        problem = Read(body, out var grant);
        if (problem is not null)
        {
            await call.RejectAsync(problem);
            return;
        }

        // The lease records its creator's scopes, which later decide who may use it.
        await WritePath.RunAsync(call, new LeaseGrant(grant with { On = LeaseScopes.DescribeCreator(call) }), body);
    }

    private static Problem? Read(byte[] body, out Operation.GrantLease grant)
    {
        grant = new Operation.GrantLease(0, null); // A placeholder for the error paths.
        if (StrictJson.Check(body) is { } fault)
        {
            return Rejections.OfInput(fault with { Kind = ValidationErrorKind.Malformed });
        }

        using var json = JsonDocument.Parse(body, StrictJson.Options);
        // In text order, a misspelled member is reported before the missing one that it was meant to be. End rejects
        // unknown members.
        var reader = new ObjectReader(json.RootElement, inTextOrder: true);
        var ttl = reader.Text("ttl");
        var owner = reader.Text("owner");
        reader.End();
        if (reader.Fault is not null || ttl is null)
        {
            return Rejections.OfInput(
                reader.Fault
                    ?? new ValidationError("ttl", "is missing: specify how long the lease lasts without a renewal")
            );
        }

        var problem =
            LeaseChecks.ReadTtl(ttl, out var milliseconds) ?? (owner is null ? null : LeaseChecks.CheckOwner(owner));
        grant = new Operation.GrantLease(milliseconds, owner);
        return problem;
    }
}
