using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Devices;

/// <summary>
/// Removes the record of a device. Its next upload is then rejected as out of step, unless that is its first.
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

    /// <summary>Validates the key of a device.</summary>
    public static Problem? Check(string key) =>
        key.Length == KeyLength && key.All(char.IsAsciiHexDigitLower)
            ? null
            : Problem.Malformed("device", $"device is the SHA-256 of its id, as {KeyLength} hexadecimal digits");

    /// <summary>Turns the outcome of the applied transaction into the request's result.</summary>
    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted { Results: [OperationResult.Deleted { Existed: true }] } => new Result.Deleted(
                outcome.Revision
            ),
            Outcome.Transacted => new Result.Rejected(
                new Problem(ProblemCode.Absent, "there is no such device", "device") { Revision = outcome.Revision }
            ),
            _ => throw new InvariantException($"no answer for {outcome}"),
        };
}
