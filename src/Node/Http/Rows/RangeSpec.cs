using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http;

/// <summary>Describes the requests for a range of rows.</summary>
internal static class RangeSpec
{
    private static readonly Parameter[] _selection =
    [
        InQuery("prefix", Text, "Rows with this key prefix; excludes start and end."),
        InQuery("start", Text, "The first key."),
        InQuery("end", Text, "The first key that is not meant; not before start."),
        InQuery(
            "limit",
            Int.Between(1, RangeParameters.MaxPageSize),
            "The maximum number of rows in the response; without it every row is streamed."
        ),
        InQuery(
            "after",
            Text,
            "The next of the page before. Shows the same revision; good only with the query it came from, limit aside."
        ),
        InQuery("keys", Bool.Default(false), "true: without values and content types."),
        InQuery("count", Bool.Default(false), "true: the number of rows alone; not with limit or after."),
        InQuery("order", Words("asc", "desc").Default("asc"), "By the bytes of the keys."),
    ];

    private static readonly Parameter[] _removal =
    [
        InQuery("prefix", Text, "The prefix of the keys; an empty one needs all=true."),
        InQuery("all", Bool.Default(false), "true: every row; not with a prefix."),
    ];

    private static readonly Schema _deletedRows = Named(
        "DeletedRows",
        ObjectOf(Required("revision", Long), Required("deleted", Long))
    );

    private static readonly Schema _count = Named(
        "Count",
        ObjectOf(Required("revision", Long), Required("count", Long))
    );

    private static readonly Schema _item = Named(
        "Item",
        ObjectOf(
                Required("key", Text),
                CommonSpec.Key64,
                Optional("value", Text),
                Optional("value64", Base64Text),
                Optional("contentType", Text.OrNull()),
                Required("revision", Long),
                Required("created", Long),
                Required("version", Long),
                Optional("ttlMs", Long, "Of a row that expires: the milliseconds that are left."),
                Optional("lease", Long, "The lease that the row is on; absent for none."),
                CommonSpec.AsText("lease")
            )
            .Described("A value that is UTF-8 is in value, another in value64; neither is there with keys=true.")
    );

    private static readonly Schema _rows = Named(
        "Rows",
        ObjectOf(Required("revision", Long), Required("items", ArrayOf(_item)), Required("next", Text.OrNull()))
    );

    private static readonly Schema _jsonItem = Named(
        "JsonItem",
        ObjectOf(
                Required("key", Text),
                Optional("value", AnyObject),
                Optional("contentType", Text),
                Required("revision", Long),
                Required("created", Long),
                Required("version", Long),
                Optional("ttlMs", Long, "Of a row that expires: the milliseconds that are left."),
                Optional(
                    "conflicts",
                    Int.AtLeast(1),
                    "Of a table without a leader: how many other versions of the row are open."
                ),
                Optional("lease", Long),
                CommonSpec.AsText("lease")
            )
            .Described("A row as its table says; without its value with keys=true.")
    );

    private static readonly Schema _jsonRows = Named(
        "JsonRows",
        ObjectOf(Required("revision", Long), Required("items", ArrayOf(_jsonItem)), Required("next", Text.OrNull()))
    );

    public static EndpointSpec Get() =>
        new("getRows", "Reads the rows of a range.")
        {
            Parameters = [.. _selection, CommonSpec.Revision, .. RequestHeaders.OfReads],
            Responses = [Page(_rows, _item)],
        };

    public static EndpointSpec Delete() =>
        new("deleteRows", "Removes every row with this key prefix, in one revision.")
        {
            Parameters = [.. _removal, .. RequestHeaders.OfWrites],
            Responses = [new(200, "The rows were removed.", Body.Json(_deletedRows), Replayed), CommonSpec.Accepted],
            Problems = [DiskFull],
        };

    public static EndpointSpec GetInTable() =>
        new("getTableRows", "Reads the rows of a range, in a table.")
        {
            Description =
                "The table kv responds as /v1/kv does: its values are no JSON objects. A table without a leader sends no Raft-Next: read its pages as JSON.",
            Parameters =
            [
                CommonSpec.TableName,
                InQuery(
                    "where",
                    ArrayOf(Text.Examples("age:gt:30")).AtMost(RangeParameters.MaxFilters),
                    "A filter on a column, column:op:value, op being eq, ne, lt, le, gt or ge; may be repeated, "
                        + "and all must hold. The column decides what the value is: text for strings, JSON for others; null is null "
                        + "and text in double quotes is a string everywhere; where any type may stand, what is not JSON is text."
                ),
                .. _selection,
                CommonSpec.Revision,
                .. RequestHeaders.OfReads,
                RequestHeaders.R,
                RequestHeaders.Sloppy,
                CommonSpec.N,
            ],
            Responses = [Page(_jsonRows, _jsonItem)],
            Problems = [TableAbsent],
        };

    public static EndpointSpec DeleteInTable() =>
        new("deleteTableRows", "Removes every row with this key prefix, in one revision.")
        {
            Parameters = [CommonSpec.TableName, .. _removal, .. RequestHeaders.OfWrites],
            Responses = [new(200, "The rows were removed.", Body.Json(_deletedRows), Replayed), CommonSpec.Accepted],
            Problems = [TableAbsent, ConflictOpen, NotHome, DiskFull],
        };

    private static Response Page(Schema rows, Schema item) =>
        new(
            200,
            "The rows, all of one revision. Accept: application/x-ndjson makes it one item a line; with a limit, the "
                + "header Raft-Next then holds the next page's token. A response that ends early ends without its last chunk.",
            Body.Json(OneOf(rows, _count)).OrLinesOf(item),
            Next
        );
}
