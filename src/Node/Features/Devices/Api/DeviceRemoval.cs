using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Devices;

/// <summary>
/// Removes the cluster's record of a device, which has the number and the outcome of its last upload of offline writes.
/// The cluster then accepts only the upload number 1 from that device, and rejects others as out of step.
/// </summary>
/// <param name="key">The SHA-256 of its id, in hexadecimal digits.</param>
internal sealed class DeviceRemoval(string key)
    : PlainWrite(
        EntryCodec.EncodeTransaction(
            new Transaction(
                Requires: [],
                If: [],
                Then: [new Operation.ForgetDevice(Encoding.ASCII.GetBytes(key))],
                Else: []
            )
        )
    )
{
    public const int KeyLength = 64;

    public static Problem? Check(string key) =>
        key.Length == KeyLength && key.All(char.IsAsciiHexDigitLower)
            ? null
            : Problem.Malformed(
                "device",
                $"device must be the SHA-256 of the device's id, as {KeyLength} hexadecimal digits"
            );

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted { Results: [OperationResult.Deleted { Existed: true }] } => new Result.Deleted(
                outcome.Revision
            ),
            Outcome.Transacted => new Result.Rejected(
                new Problem(ProblemCode.Absent, "there is no such device", "device") { Revision = outcome.Revision }
            ),
            _ => throw Expect.Unhandled(outcome),
        };
}
