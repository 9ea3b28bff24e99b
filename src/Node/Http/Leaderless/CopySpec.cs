using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.Leaderless;

/// <summary>Describes <c>/v1/tables/{table}/copies</c>.</summary>
internal static class CopySpec
{
    public static EndpointSpec Get() => new("getTableCopies", "Tells what each node has of a table without a leader.")
    {
        Parameters = [CommonSpec.TableName, .. RequestHeaders.OfNode],
        Responses = [new(200, "The copies.", Body.Json(AnswerJson.Default.CopiesBody))],
        Problems = [TableAbsent, NotCaughtUp],
    };

    public static EndpointSpec Compare() => new(
        "compareTableCopies", "Compares the copy of the node that answers with every other, and has each get what it lacks.")
    {
        Parameters =
        [
            CommonSpec.TableName,
            InQuery("accept-loss", Bool, "Declares the copies that answer complete afterwards, when a majority of the disks was lost."),
            .. RequestHeaders.OfNode,
        ],
        Responses = [new(200, "The outcome.", Body.Json(AnswerJson.Default.ComparedBody))],
        Problems = [TableAbsent, NotCaughtUp],
    };
}
