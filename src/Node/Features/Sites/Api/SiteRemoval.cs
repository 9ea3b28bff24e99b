using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The write that removes another site, and so ends the link to it. It deletes the site's row, the separate row that
/// may list the tables copied from it, and the chunks that its link has staged.
/// </summary>
internal sealed class SiteRemoval(string name)
    : PlainWrite(
        EntryCodec.EncodeTransaction(
            Transaction.Of(
                new Operation.Delete(SystemTables.Sites, Encoding.UTF8.GetBytes(name)),
                new Operation.Delete(SystemTables.Sites, SiteRow.KeyOfCopiedList(name)),
                StagedChunks.Drop(name)
            )
        )
    )
{
    /// <summary>Turns the outcome into the response. The first result tells whether the site's row existed.</summary>
    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted { Results: [OperationResult.Deleted { Existed: true }, ..] } done => Removed(
                request,
                done
            ),
            Outcome.Transacted absent => new Result.Rejected(Absent(name) with { Revision = absent.Revision }),
            _ => throw Expect.Unhandled(outcome),
        };

    public static Problem Absent(string name) =>
        new(ProblemCode.Absent, $"there is no site '{name}': 'raftctl site list' shows them", "name");

    private Result.Deleted Removed(RequestContext request, Outcome.Transacted done)
    {
        OperatorWarnings.SiteRemoved(request.Node.Log, name);
        request.Node.Get<SiteService>().Wake();
        return new Result.Deleted(done.Revision);
    }
}
