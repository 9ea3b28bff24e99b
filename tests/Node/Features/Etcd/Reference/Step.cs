using Google.Protobuf;

namespace RaftCluster.Tests.Node.Features.Etcd.Reference;

/// <summary>
/// One request. Revisions and leases in it are counted from the beginning of its run, and <see cref="Numbers"/> knows
/// what they are on each server: 1 is the revision before the run's first write, and lease 1 the first one that the run
/// was granted.
/// </summary>
/// <param name="Method">gRPC's path behind the package.</param>
/// <param name="Request">The request.</param>
/// <param name="Answers">Reads the answer; null for a request on the run's stream of watches.</param>
internal sealed record Step(string Method, IMessage Request, MessageParser? Answers)
{
    /// <summary>The JSON gateway's path, when the request is sent that way.</summary>
    public string? Json { get; init; }

    public override string ToString() => $"{Json ?? Method} {JsonFormatter.ToDiagnosticString(Request)}";
}
