using RaftCluster.Node.Http.OpenApi;
using RaftCluster.StateMachine.Indexes;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.Indexes;

/// <summary>Describes <c>/v1/tables/{table}/indexes</c> for the OpenAPI document.</summary>
internal static class IndexSpec
{
    private static readonly Parameter _name = InPath(
        "index",
        Text,
        "The index's name. The rules for table names apply."
    );

    public static Field[] Members =>
        [
            Required(
                "columns",
                ArrayOf(Text).AtMost(TableIndex.MaxColumns),
                "Columns of type string, number or boolean, in the order in which they sort."
            ),
            Optional("unique", Bool, "No two rows may have the same values, unless one of those is null."),
        ];

    private static Body OneIndex => Body.Json(ResponseJson.Default.IndexBody);

    public static EndpointSpec List() =>
        new("listIndexes", "Lists the indexes of a table.")
        {
            Parameters = [CommonSpec.TableName, CommonSpec.Revision, .. RequestHeaders.OfReads],
            Responses =
            [
                new(
                    200,
                    "The indexes. Their sizes are always the current ones.",
                    Body.Json(ResponseJson.Default.IndexListBody)
                ),
            ],
            Problems = [TableAbsent],
        };

    public static EndpointSpec Get() =>
        new("getIndex", "Returns an index, with its state and size.")
        {
            Parameters =
            [
                CommonSpec.TableName,
                _name,
                InQuery("duplicates", Bool, "For administrators: reads all rows, and adds duplicateGroups."),
                .. RequestHeaders.OfReads,
            ],
            Responses = [new(200, "The index.", OneIndex)],
            Problems = [TableAbsent, NoSuchIndex],
        };

    public static EndpointSpec Put() =>
        new("putIndex", "Creates an index, which is then built while writes go on.")
        {
            Parameters = [CommonSpec.TableName, _name, .. RequestHeaders.OfWrites],
            Body = Body.Json(ObjectOf(Members)),
            Responses =
            [
                new(201, "The index was created.", OneIndex, Replayed),
                new(200, "The index already existed. If it had failed, it is rebuilt.", OneIndex, Replayed),
                CommonSpec.Accepted,
            ],
            Problems = [TableAbsent, NoSuchIndex, TableConflict, NotSupported, DiskFull],
        };

    public static EndpointSpec Delete() =>
        new("deleteIndex", "Removes an index.")
        {
            Parameters = [CommonSpec.TableName, _name, .. RequestHeaders.OfWrites],
            Responses =
            [
                new(200, "The index was removed.", Body.Json(CommonSpec.DeletedRow), Replayed),
                CommonSpec.Accepted,
            ],
            Problems = [TableAbsent, NoSuchIndex, NotSupported],
        };

    public static EndpointSpec Verify() =>
        new("verifyIndex", "Compares an index with all rows of its table, on the node that responds.")
        {
            Parameters = [CommonSpec.TableName, _name, .. RequestHeaders.OfReads],
            Responses = [new(200, "The result.", Body.Json(ResponseJson.Default.IndexVerifiedBody))],
            Problems = [TableAbsent, NoSuchIndex, IndexNotReady],
        };
}
