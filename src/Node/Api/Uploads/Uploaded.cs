using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>An upload's writes were applied, but for those that were refused.</summary>
internal sealed record Uploaded(long Revision, StatedWrite[] Writes, IReadOnlyList<UploadRefusal> Refusals)
    : Result;
