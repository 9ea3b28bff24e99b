using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

internal sealed class TokenRevocation(string name)
    : PlainWrite(
        EntryCodec.EncodeTransaction(
            new Transaction([], [], [new Operation.Delete(SystemTables.Tokens, Encoding.UTF8.GetBytes(name))], [])
        )
    )
{
    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted { Results: [OperationResult.Deleted { Existed: true }] } done => new Result.Deleted(
                done.Revision
            ),
            Outcome.Transacted absent => new Result.Rejected(Absent(name) with { Revision = absent.Revision }),
            _ => throw Expect.Unhandled(outcome),
        };

    public static Problem Absent(string name) => new(ProblemCode.Absent, $"there is no token '{name}'", "name");
}
