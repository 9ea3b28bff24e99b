using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http;

/// <summary>
/// Describes the requests for a range of rows, for the OpenAPI document. The methods whose names end in <c>InTable</c>
/// are for the rows of any table, and the others for <c>/v1/kv</c>.
/// </summary>
internal static class RangeSpec
{
    private static readonly Parameter[] _bounds =
    [
        InQuery("start", Text, "The first key of the range, inclusive."),
        InQuery("end", Text, "The end of the range, exclusive. It must not be before start."),
    ];

    /// <summary>The query parameters that select the rows to read.</summary>
    private static readonly Parameter[] _selection =
    [
        InQuery("prefix", Text, "Only rows with this key prefix. start and end narrow it."),
        .. _bounds,
        InQuery(
            "separator",
            Text.AtLeast(1),
            "Lists one level of keys. The keys that have the separator after the prefix are returned as folders, "
                + "each once. It can't be combined with where, index, sort or count."
        ),
        InQuery(
            "limit",
            Int.Between(1, RangeParameters.MaxPageSize),
            "The maximum number of rows in the response; without it every row is streamed."
        ),
        InQuery(
            "after",
            Text,
            "The value of next from the previous page. All pages show one revision. "
                + "Only limit may differ between their queries."
        ),
        InQuery("keys", Bool.Default(false), "Omits values and content types."),
        InQuery(
            "count",
            Bool.Default(false),
            "Returns only the number of rows. It can't be combined with limit or after."
        ),
        InQuery("order", Words("asc", "desc").Default("asc"), "The order of the rows. Keys are compared bytewise."),
    ];

    /// <summary>The query parameters that select the rows to delete.</summary>
    private static readonly Parameter[] _removal =
    [
        InQuery("prefix", Text, "The key prefix, which start and end can narrow. An empty one needs all=true."),
        InQuery("all", Bool.Default(false), "Removes every row. It can't be combined with a prefix."),
    ];

    private static readonly Schema _deletedRows = Named(
        "DeletedRows",
        ObjectOf(Required("revision", Long), Required("deleted", Long))
    );

    private static readonly Field _folder = Optional(
        "folder",
        Exactly(true),
        "With separator: the item stands for the rows whose keys begin with key. It has no value, and its "
            + "revision, created and version are 0."
    );

    private static readonly Schema _count = Named(
        "Count",
        ObjectOf(Required("revision", Long), Required("count", Long))
    );

    /// <summary>
    /// A row of the table <c>kv</c>. <c>Key64</c> adds the field for a key that is not UTF-8. <c>AsText</c> adds a
    /// field that repeats a large id as a string, because JavaScript would round the number.
    /// </summary>
    private static readonly Schema _item = Named(
        "Item",
        ObjectOf(
                Required("key", Text),
                CommonSpec.Key64,
                _folder,
                Optional("value", Text),
                Optional("value64", Base64Text),
                Optional("contentType", Text.OrNull()),
                Required("revision", Long),
                Required("created", Long),
                Required("version", Long),
                Optional("ttlMs", Long, "For a row that expires: the remaining milliseconds."),
                Optional("lease", Long, "The lease that the row is attached to, if any."),
                CommonSpec.AsText("lease")
            )
            .Described("A value that is UTF-8 is in value, any other in value64. Both are omitted with keys=true.")
    );

    private static readonly Schema _rows = Named(
        "Rows",
        ObjectOf(Required("revision", Long), Required("items", ArrayOf(_item)), Required("next", Text.OrNull()))
    );

    /// <summary>A row of a table with JSON rows.</summary>
    private static readonly Schema _jsonItem = Named(
        "JsonItem",
        ObjectOf(
                Required("key", Text),
                _folder,
                Optional("value", AnyObject),
                Optional("contentType", Text),
                Required("revision", Long),
                Required("created", Long),
                Required("version", Long),
                Optional("ttlMs", Long, "For a row that expires: the remaining milliseconds."),
                Optional(
                    "conflicts",
                    Int.AtLeast(1),
                    "For a leaderless table: how many other concurrent versions the row has."
                ),
                Optional("lease", Long),
                CommonSpec.AsText("lease")
            )
            .Described("A row, formatted by its table's definition. Its value is omitted with keys=true.")
    );

    private static readonly Schema _jsonRows = Named(
        "JsonRows",
        ObjectOf(
            Required("revision", Long),
            Required("items", ArrayOf(_jsonItem)),
            Required("next", Text.OrNull()),
            Optional("scanned", Long, "How many rows were read, if the response was too long for Raft-Scanned.")
        )
    );

    private static readonly Schema _rowsOrCount = Named("RowsOrCount", OneOfObjects(_rows, _count));

    private static readonly Schema _jsonRowsOrCount = Named("JsonRowsOrCount", OneOfObjects(_jsonRows, _count));

    public static EndpointSpec Get() =>
        new("getRows", "Reads the rows of a range.")
        {
            Parameters = [.. _selection, CommonSpec.Revision, .. RequestHeaders.OfReads],
            Responses = [Page(_rowsOrCount, _item)],
        };

    public static EndpointSpec Delete() =>
        new("deleteRows", "Removes the selected rows, in one revision.")
        {
            Parameters = [.. _removal, .. RequestHeaders.OfWrites, .. _bounds],
            Responses = [new(200, "The rows were removed.", Body.Json(_deletedRows), Replayed), CommonSpec.Accepted],
            Problems = [DiskFull],
        };

    public static EndpointSpec GetInTable() =>
        new("getTableRows", "Reads the rows of a range, in a table.")
        {
            Description =
                "The table kv responds as /v1/kv does: its values are not JSON objects. A "
                + "leaderless table sends no Raft-Next: read its pages as JSON.",
            Parameters =
            [
                CommonSpec.TableName,
                InQuery(
                    "where",
                    ArrayOf(Text.Examples("age:gt:30")).AtMost(RangeParameters.MaxFilters),
                    "A filter on a column, column:op:value, op being eq, ne, lt, le, gt, ge, in, prefix or "
                        + "contains; may be repeated, and all must hold. The column decides what the value is: "
                        + "text for a string column, and JSON for others. In any column, null means null and text in "
                        + "double quotes is a string. Where any type is allowed, a value that is not JSON counts "
                        + "as text. Dots in the name select nested fields. The value of in is a JSON array, that of "
                        + "prefix is text, and that of contains is an element of an array."
                ),
                .. _selection,
                CommonSpec.Revision,
                .. RequestHeaders.OfReads,
                RequestHeaders.R,
                RequestHeaders.Sloppy,
                CommonSpec.N,
                InQuery(
                    "index",
                    Text,
                    "Reads through this index, in the order of its columns and then of the keys. Filters with eq on "
                        + "its leading columns, and a range on the next one, bound the rows that are read."
                ),
                InQuery(
                    "sort",
                    Text,
                    "Sorts the rows by this column, and then by key: null, false, true, numbers, strings, arrays, "
                        + "objects. An index that fits is used. Not with index, nor in a leaderless table."
                ),
                InQuery(
                    "columns",
                    Text,
                    "Returns only these columns of each row: names with commas between them, or a JSON array of names."
                ),
            ],
            Responses = [Page(_jsonRowsOrCount, _jsonItem) with { Headers = [Next, Scanned] }],
            Problems = [TableAbsent, NoSuchIndex, IndexNotReady, TooLarge],
        };

    public static EndpointSpec DeleteInTable() =>
        new("deleteTableRows", "Removes the selected rows, in one revision.")
        {
            Parameters = [CommonSpec.TableName, .. _removal, .. RequestHeaders.OfWrites, .. _bounds],
            Responses = [new(200, "The rows were removed.", Body.Json(_deletedRows), Replayed), CommonSpec.Accepted],
            Problems = [TableAbsent, ConflictOpen, NotHome, DiskFull],
        };

    /// <summary>The response to a read: a page of rows, or only their count, or one item per line.</summary>
    private static Response Page(Schema rows, Schema item) =>
        new(
            200,
            "The rows, all of one revision. Accept: application/x-ndjson returns one item per line; with a limit, the "
                + "header Raft-Next then holds the next page's token. "
                + "An incomplete response lacks its final HTTP chunk.",
            Body.Json(rows).OrLinesOf(item),
            Next
        );
}
