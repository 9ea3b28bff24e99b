using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// The write behind <c>PATCH /v1/tokens/{name}</c>: changes a token's rate limits, and the parts of the API that it may
/// not use. Its secret and its rights stay.
/// </summary>
/// <param name="patch">A validated merge patch for its row.</param>
internal sealed class TokenChange(string name, byte[] patch) : Write
{
    /// <summary>Why the token of a site has no limits.</summary>
    public const string NotForSites =
        "can't be set on the token of a site, because replication between sites is never limited";

    private readonly byte[] _key = Encoding.UTF8.GetBytes(name);

    public override Plan Prepare(RequestContext request)
    {
        using var rows = request.ReadRows();
        if (TokenRow.Find(rows, name) is { Right: Right.Site })
        {
            return Plan.Reject(Problem.Malformed("limits", $"limits {NotForSites}"));
        }

        // The state machine merges, so a concurrent change of the secret or of another limit is not undone.
        var merge = Transaction.Of(new Operation.Patch(SystemTables.Tokens, _key, patch, MustExist: true));
        return Plan.Propose(EntryCodec.EncodeTransaction(merge));
    }

    public override Result Conclude(RequestContext request, Outcome outcome)
    {
        using var rows = request.ReadRows();

        // Return the token as this change left it, or at the oldest readable revision if that one has been compacted.
        return
            outcome is Outcome.Transacted { Results: [OperationResult.Patched { Found: true }] }
            && rows.Get(SystemTables.Tokens, _key, Math.Max(outcome.Revision, rows.OldestRevision)) is { } row
            ? new Result.TokenFound(outcome.Revision, NamedToken.Of(row, rows))
            : new Result.Rejected(TokenRevocation.Absent(name) with { Revision = outcome.Revision });
    }
}
