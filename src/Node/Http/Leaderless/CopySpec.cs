using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.Leaderless;

/// <summary>Describes <c>/v1/tables/{table}/copies</c>.</summary>
internal static class CopySpec
{
    private static readonly Schema _tableCopies = Named("TableCopies", ObjectOf(
        Required("table", Text),
        Required("copies", ArrayOf(ObjectOf(
            Optional("hash", Text, "Equal copies have the same hash."),
            Required("node", Text),
            Required("answers", Bool, "Whether the node answered."),
            Optional("rows", Long),
            Optional("deleted", Long, "Rows that it remembers as removed."),
            Optional(
                "complete",
                Bool,
                "Whether it has all that it ever acknowledged. Otherwise it answers no reads until the other copies have filled it."),
            Required("waiting", Long, "Rows that the node which answers keeps for it."))))));

    private static readonly Schema _comparedCopies = Named("ComparedCopies", ObjectOf(
        Required("table", Text),
        Required("node", Text),
        Required("compared", ArrayOf(ObjectOf(
            Required("node", Text),
            Required("whole", Bool, "Whether the comparison came to its end."),
            Required("rows", Long),
            Required("fetched", Long, "Rows that the node which answers lacked, or had older."),
            Required("sent", Long, "Rows that the other lacked, or had older."))))));

    public static EndpointSpec Get() => new("getTableCopies", "Tells what each node has of a table without a leader.")
    {
        Parameters = [CommonSpec.TableName],
        Responses = [new(200, "The copies.", Body.Json(_tableCopies))],
        Problems = [TableAbsent, NotCaughtUp],
    };

    public static EndpointSpec Compare() => new(
        "compareTableCopies", "Compares the copy of the node that answers with every other, and has each get what it lacks.")
    {
        Parameters =
        [
            CommonSpec.TableName,
            InQuery("accept-loss", Bool, "Declares the copies that answer complete afterwards, when a majority of the disks was lost."),
        ],
        Responses = [new(200, "The outcome.", Body.Json(_comparedCopies))],
        Problems = [TableAbsent, NotCaughtUp],
    };
}
