using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Enables a token, role or issuer that a restore or a recovery has disabled. A disabled one is its usual row with one
/// more field. So it keeps its secret, its name and its grants, and no other site sees a revocation.
/// </summary>
/// <param name="kind">One of <see cref="Kinds"/>.</param>
internal sealed class Enabling(string kind, string name) : Write
{
    /// <summary>The field that is true in the row of a disabled token, role or issuer, and otherwise absent.</summary>
    public const string Field = "disabled";

    public static string[] Kinds { get; } = ["token", "role", "issuer"];

    public static string TableOf(string kind) => $"${kind}s";

    public static bool IsDisabled(JsonElement row) =>
        row.TryGetProperty(Field, out var flag) && flag.ValueKind == JsonValueKind.True;

    public static void WriteField(Utf8JsonWriter json, bool isDisabled)
    {
        if (isDisabled)
        {
            json.WriteBoolean(Field, true);
        }
    }

    /// <summary>The command that enables one, for a name that is quoted for the shell.</summary>
    public static string CommandFor(string kind, string name) =>
        $"raftctl {(kind == "role" ? "token enable-role" : $"{kind} enable")} {name}";

    public override Plan Prepare(RequestContext request)
    {
        // It may hold the secret of a disabled token, and so could outlast its own expiry.
        if (request.Caller is { Expires: not null } caller)
        {
            var detail = $"'{caller.Name}' has a credential that expires, so it can't enable any {kind}";
            return Plan.Reject(new Problem(ProblemCode.Forbidden, detail));
        }

        var patch = Encoding.UTF8.GetBytes($"{{\"{Field}\":null}}");
        var merge = new Operation.Patch(TableOf(kind), Encoding.UTF8.GetBytes(name), patch, MustExist: true);
        return Plan.Propose(EntryCodec.EncodeTransaction(Transaction.Of(merge)));
    }

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome is Outcome.Transacted { Results: [OperationResult.Patched { Found: true }] }
            ? new Result.Enabled(outcome.Revision)
            : new Result.Rejected(
                new Problem(ProblemCode.Absent, $"there is no {kind} '{name}'", "name") { Revision = outcome.Revision }
            );
}
