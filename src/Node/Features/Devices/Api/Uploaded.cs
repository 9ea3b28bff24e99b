using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Devices;

/// <summary>An upload's writes were applied, except for those that were rejected.</summary>
internal sealed record Uploaded(long Revision, UploadWriteInput[] Writes, IReadOnlyList<UploadRejection> Rejections)
    : Result;
