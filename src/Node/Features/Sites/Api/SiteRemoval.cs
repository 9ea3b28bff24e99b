using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The write that removes another site, and so ends the link to it. It deletes the site's row, the separate row that
/// may list the tables copied from it, and the chunks that its link has staged. A short row records the removal.
/// </summary>
internal sealed class SiteRemoval(string name) : PlainWrite(Encode(name))
{
    /// <summary>The site no longer holds history then, so a low disk must not prevent its removal.</summary>
    public override bool FreesHistory => true;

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

    private static byte[] Encode(string name)
    {
        var key = Encoding.UTF8.GetBytes(name);
        var exists = Condition.OnNumber(SystemTables.Sites, key, ConditionSubject.Revision, Comparison.NotEqual, 0);
        return EntryCodec.EncodeTransaction(
            new Transaction(
                Requires: [],
                If: [exists],
                Then:
                [
                    new Operation.Delete(SystemTables.Sites, key),
                    new Operation.Delete(SystemTables.Sites, SiteRow.KeyOfCopiedList(name)),
                    StagedChunks.Drop(name),
                    new Operation.Put(
                        SystemTables.Sites,
                        SiteRow.KeyOfRemoval(name),
                        "{}"u8.ToArray(),
                        SystemTables.ContentType
                    ),
                ],
                Else: []
            )
        );
    }

    private Result.Deleted Removed(RequestContext request, Outcome.Transacted done)
    {
        OperatorWarnings.SiteRemoved(request.Node.Log, name);
        request.Node.Get<SiteService>().Wake();
        return new Result.Deleted(done.Revision);
    }
}
