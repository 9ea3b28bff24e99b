using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>An upload's writes were applied, except for those that were rejected.</summary>
internal sealed record Uploaded(long Revision, StatedWrite[] Writes, IReadOnlyList<UploadRefusal> Refusals)
    : Result;
