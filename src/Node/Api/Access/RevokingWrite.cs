using System.Text;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>A write that may end a credential. At a site, it adds a <see cref="RevocationNotice"/> of that.</summary>
internal abstract class RevokingWrite : Write
{
    /// <summary>A new leader first catches up, because the notice names the secret that it finds in its rows.</summary>
    public override async ValueTask<Decision> DecideAsync(
        RequestContext request,
        IdempotencyOptions? key,
        Deadline deadline
    ) =>
        request.Node.Sites.Sessions.Self is not null
        && await Proposals.CatchUpAsync(request, key: null, deadline) is { } failed
            ? failed
            : await base.DecideAsync(request, key, deadline);
}

/// <summary>
/// Deletes a token or an issuer. It succeeds once more if another site's revocation has come first, because scripts
/// revoke at one site after the other.
/// </summary>
/// <param name="absent">The error if there is none.</param>
internal abstract class CredentialRemoval(string table, string name, Problem absent) : RevokingWrite
{
    public override Plan Prepare(RequestContext request)
    {
        using var rows = request.ReadRows();
        List<Operation> operations = [new Operation.Delete(table, Encoding.UTF8.GetBytes(name))];
        if (OwnSite.Read(rows) is not null)
        {
            operations.Add(new Operation.Delete(SystemTables.Revoked, RevocationNotice.RemovalKeyOf(table, name)));
            operations.AddRange(RevocationNotices.OfChange(request.Node, rows, table, name, after: null));
        }

        return Plan.Propose(EntryCodec.EncodeTransaction(Transaction.Of([.. operations])));
    }

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted done
                when done.Results.Any(static one => one is OperationResult.Deleted { Existed: true }) =>
                new Result.Deleted(done.Revision),
            Outcome.Transacted => new Result.Rejected(absent with { Revision = outcome.Revision }),
            _ => throw Expect.Unhandled(outcome),
        };
}
