using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.Indexes;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http;

/// <summary>Describes the endpoints for table definitions. The OpenAPI document is generated from it.</summary>
internal static class TableSpec
{
    private static readonly Field[] _columnMembers =
    [
        Required("type", Words(ColumnKind.Names)),
        Optional(
            "format",
            Text.Examples([.. ColumnKind.Formats]),
            "date-time, for a string: it takes RFC 3339 with any offset, and is stored and compared in UTC with "
                + "six decimals. A column keeps its format if this is omitted."
        ),
        Optional("nullable", Bool.Default(false), "Whether the column may be null."),
        Optional(
            "default",
            Any,
            "The value for a new row that omits the column: now (the leader's time, RFC 3339 in microseconds), "
                + "uuid (version 7), or any other constant; to use one of those words literally, wrap it in an "
                + "object whose only field is constant. The value is computed once, before the row is replicated."
        ),
        Optional(
            "merge",
            Words(ColumnRules.Names),
            "With conflicts merge: the rule by which concurrent writes to this column are merged; "
                + "newest when absent."
        ),
    ];

    private static readonly string _columnName =
        $"1 to {Column.MaxNameLength} bytes, without colons and control characters.";

    private static readonly Schema _column = Named(
        "Column",
        ObjectOf([Required("name", Text, _columnName), .. _columnMembers])
    );

    private static readonly Parameter _force = InQuery(
        "force",
        Bool,
        "Makes the change without the site that owns a shared table's definition, or that "
            + "is the home (the only writer) of some rows. Use it only if that site is "
            + "permanently lost, because its later writes would conflict."
    );

    private static readonly Parameter[] _ofColumn =
    [
        CommonSpec.TableName,
        InPath("column", Text, _columnName),
        .. RequestHeaders.Conditions,
        .. RequestHeaders.OfWrites,
        _force,
    ];

    private static readonly Schema _definition = Named(
        "Definition",
        ObjectOf(
            Optional("name", Text, "The table's name. It must match the one in the path."),
            Optional(
                "columns",
                ArrayOf(_column).AtMost(TableDefinition.MaxColumns),
                "If omitted, a row may be any JSON object."
            ),
            Optional(
                "key",
                WordsOf<TableKey>().Default("given"),
                "The kind of keys that the cluster generates. With revision, a row's "
                    + "key is the revision that created it, as 19 digits."
            ),
            Optional(
                "maxRows",
                Amount.OrNull(),
                "The maximum number of rows that the table may hold; a write that would exceed "
                    + "it gets 507 quota-exceeded. Null or absent means no limit."
            ),
            Optional(
                "maxBytes",
                Amount.OrNull(),
                "The maximum number of bytes that the keys and values of its rows may take, as stored. "
                    + "Null or absent means no limit."
            ),
            Optional(
                "leaderless",
                ObjectOf(
                        Optional(
                            "n",
                            OneOf(Int.AtLeast(1), Words("all")),
                            "With a number, a new table is sharded: each row is stored on that many "
                                + "members. Otherwise every voter has all rows. That also applies if n is "
                                + "the number of voters and partitions is omitted, in a cluster with read "
                                + "replicas."
                        ),
                        Optional(
                            "partitions",
                            Int.AtLeast(1),
                            "How many partitions a sharded table has: a power of two up to "
                                + "1,024, by default 256. It never changes."
                        ),
                        Optional(
                            "w",
                            OneOf(Int.AtLeast(-1), Words("majority", "quorum", "all")),
                            "How many disks must have a write; a majority when absent. " + "-1 means all."
                        ),
                        Optional(
                            "r",
                            OneOf(Int.AtLeast(-1), Words("majority", "quorum", "all")),
                            "How many replicas must respond to a read; a majority when " + "absent. -1 means all."
                        ),
                        Optional(
                            "ttl",
                            Text.OrNull(),
                            "The default ttl of a row: 100ms to 365d. If omitted, rows don't expire."
                        ),
                        Optional("sloppy", Bool, "Whether fewer replicas are enough when the others are unreachable.")
                    )
                    .Closed()
                    .Described(
                        "Makes the table leaderless: any node reads and writes its rows through their "
                            + "replicas, also while there is no leader. It has no transactions, conditions, history "
                            + "or quotas. This field can't be added to or removed from an existing table."
                    )
            ),
            Optional(
                "conflicts",
                Words(ConflictRules.Names),
                "How concurrent writes to a row of a leaderless or shared table are resolved. newest: the "
                    + "latest write wins. record: all versions are kept, and reads show the newest. prompt: all "
                    + "versions are kept, and a write must say which it replaces. home: each row of a shared table "
                    + "is written at only one site. merge: each column is merged separately."
            ),
            Optional(
                "home",
                MapOf(Text).Examples(new Map { ["eu/"] = "eu", [""] = "us" }),
                "With conflicts home: which site writes the rows, by key prefix. "
                    + "The longest prefix wins; the empty one is for all other keys."
            ),
            Optional(
                "sites",
                ArrayOf(Text).Between(0, SitesDefinition.MaxSites),
                "The clusters that share the table: each accepts writes, and replicates those of the others. "
                    + "Specify two or more. An empty list ends the sharing. So does omitting sites when If-Match "
                    + "names a revision and nothing else changes; otherwise omitting it keeps the sharing."
            )
        )
    );

    private static readonly Schema _table = Named(
        "Table",
        AllOf(
            _definition,
            ObjectOf(
                Required("name", Text),
                Optional("builtIn", Exactly(true)),
                Optional("ensured", Exactly(true), "An administrator has ensured the table in this cluster."),
                Optional("revision", Long),
                Optional("created", Long),
                Optional("version", Long),
                Optional(
                    "rows",
                    Long,
                    "How many rows the table holds. Present in a list at the "
                        + "newest revision, and for a built-in table."
                ),
                Optional(
                    "bytes",
                    Long,
                    "The size in bytes of the rows' keys and values. Present in a list at "
                        + "the newest revision, and for a built-in table."
                )
            )
        )
    );

    private static readonly Schema _defined = Named(
        "TableDefined",
        AllOf(
            CommonSpec.Written,
            ObjectOf(
                Optional(
                    "kept",
                    ArrayOf(Text),
                    "The definition's fields that the table keeps although the request omits them."
                ),
                Optional("warnings", ArrayOf(Text), "Effects of the definition that its sender may not expect.")
            )
        )
    );

    private static readonly Schema _tables = Named(
        "Tables",
        ObjectOf(Required("revision", Long), Required("items", ArrayOf(_table)))
    );

    private static readonly Schema _droppedTable = Named(
        "DroppedTable",
        ObjectOf(
            Required("revision", Long),
            Required("deleted", Exactly(true)),
            Required("rows", Long, "How many rows were removed with the table.")
        )
    );

    public static EndpointSpec List() =>
        new("getTables", "All tables: kv first, then those that were defined.")
        {
            Parameters =
            [
                CommonSpec.Revision,
                Parameter.InQuery(
                    "at",
                    Timestamp,
                    "Read as of this time. The response has the revision of that time, which other reads take as rev."
                ),
                .. RequestHeaders.OfReads,
            ],
            Responses = [new(200, "The tables.", Body.Json(_tables))],
        };

    public static EndpointSpec Get() =>
        new("getTable", "A table's definition.")
        {
            Parameters =
            [
                CommonSpec.TableName,
                CommonSpec.Revision,
                .. RequestHeaders.OfReads,
                .. RequestHeaders.Conditions,
            ],
            Responses =
            [
                new(
                    200,
                    "The definition, in the form that PUT accepts. For a built-in table it includes the size "
                        + "and has no entity tag; use its revision for If-Match.",
                    Body.Json(_table),
                    ETag,
                    WriteCount
                ),
                CommonSpec.NotModified,
            ],
            Problems = [TableAbsent],
        };

    public static EndpointSpec Put() =>
        new("putTable", "Creates a table, or changes its definition.")
        {
            Description =
                "Existing rows are returned according to the new definition: they get a new column's "
                + "constant default or null, and a removed column is hidden. A definition that removes or narrows "
                + "columns gets 409, unless If-Match names the current revision. A column can become "
                + "required, or get a type other than any, only in a table with one leader, and only if "
                + "every row conforms. For kv only maxRows and maxBytes can be defined: anything else is "
                + "a 400 that names it, and {} removes its quota.",
            Parameters = [CommonSpec.TableName, .. RequestHeaders.Conditions, .. RequestHeaders.OfWrites, _force],
            Body = Body.Json(_definition),
            Responses =
            [
                new(201, "The table was created.", Body.Json(_defined), ETag, WriteCount, Replayed),
                new(
                    200,
                    "The table was redefined; kv always gets this status, because it is built in.",
                    Body.Json(_defined),
                    ETag,
                    WriteCount,
                    Replayed
                ),
                CommonSpec.Accepted,
            ],
            Problems = [TableConflict, NotSupported, DiskFull],
        };

    public static EndpointSpec Ensure()
    {
        var ensured = Body.Json(ResponseJson.Default.TableEnsuredBody);
        var index = Named("NamedIndex", ObjectOf([Required("name", Text), .. IndexSpec.Members]));
        return new("ensureTable", "Creates a table, or adds the columns and indexes that it lacks.")
        {
            Description =
                "It widens columns and raises quotas, and never drops, narrows or erases. The role admin is "
                + "needed only if something changes. A definition that contradicts the existing table or a "
                + "failed index gets 409, and so does a column or index that was dropped. The request is "
                + "always safe to repeat.",
            Parameters =
            [
                CommonSpec.TableName,
                InQuery("dry-run", Bool, "Lists the changes, and makes none."),
                .. RequestHeaders.OfReads.Union(RequestHeaders.OfWrites),
            ],
            Body = Body.Json(Named("TableSchema", AllOf(_definition, ObjectOf(Optional("indexes", ArrayOf(index)))))),
            Responses =
            [
                new(201, "The table was created.", ensured),
                new(200, "The table existed, or this was a dry run.", ensured),
                new(202, "An index is still being built.", ensured),
            ],
            Problems = [TableAbsent, TableConflict, NotSupported, DiskFull],
        };
    }

    public static EndpointSpec PutColumn() =>
        new("putColumn", "Adds a column to a table, or changes one.")
        {
            Description =
                "The rules for changing a table's definition apply, except that the values "
                + "of a column that was dropped by DELETE are erased first. If-Match and "
                + "If-None-Match apply to the table's definition.",
            Parameters =
            [
                .. _ofColumn,
                InQuery(
                    "erase",
                    Bool,
                    "Erases old values, so that a new column starts empty even if an "
                        + "earlier definition had only hidden it by omitting it."
                ),
            ],
            Body = Body.Json(Named("ColumnSettings", ObjectOf([Optional("name", Text), .. _columnMembers]))),
            Responses =
            [
                Changed(201, "The column was added."),
                Changed(200, "The column was changed."),
                CommonSpec.Accepted,
            ],
            Problems = [TableAbsent, TableConflict, DiskFull],
        };

    public static EndpointSpec DeleteColumn() =>
        new("deleteColumn", "Drops a column. The rows keep its values, but no longer show them.")
        {
            Parameters = _ofColumn,
            Responses = [Changed(200, "The column was dropped."), CommonSpec.Accepted],
            Problems = [TableAbsent, TableConflict, DiskFull],
        };

    private static Response Changed(int status, string text) =>
        new(status, $"{text} The response has the table's definition.", Body.Json(_table), ETag, WriteCount, Replayed);

    public static EndpointSpec Delete() =>
        new("deleteTable", "Removes a table and all of its rows, in one revision.")
        {
            Description = "kv can't be removed.",
            Parameters = [CommonSpec.TableName, .. RequestHeaders.Conditions, .. RequestHeaders.OfWrites],
            Responses = [new(200, "The table was removed.", Body.Json(_droppedTable), Replayed), CommonSpec.Accepted],
            Problems = [TableAbsent, TableConflict, DiskFull],
        };
}
