using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The error for a write of a definition whose precondition does not hold.</summary>
internal static class TableRejection
{
    public static Problem Of(RequestContext request, Outcome.Transacted rejected)
    {
        var currentRevision = rejected.Results is [OperationResult.Ranged { Rows: [var row] }] ? row.Revision : 0;
        return Rejections.Precondition(request.Options, rejected.Revision, currentRevision) with
        {
            Detail =
                currentRevision > 0
                    ? $"the table is at revision {currentRevision}; nothing changed"
                    : "the table is not defined; nothing changed",
        };
    }
}
