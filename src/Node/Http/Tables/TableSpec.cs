using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http;

/// <summary>Describes the requests for definitions of tables.</summary>
internal static class TableSpec
{
    private static readonly Schema _column = Named(
        "Column",
        ObjectOf(
            Required("name", Text, $"1 to {Column.MaxNameLength} bytes, without colons and control characters."),
            Required("type", Words(ColumnTypes.Names)),
            Optional("nullable", Bool.Default(false), "Whether a row may have no value in it."),
            Optional(
                "default",
                Any,
                "The value for a new row that states none: now (the leader's time, RFC 3339 in microseconds), "
                    + "uuid (version 7), or any other constant; an object with constant alone stands for the "
                    + "constant in it, were it one of those words. Settled once, before it is replicated."
            ),
            Optional(
                "merge",
                Words(ColumnRules.Names),
                "With conflicts merge: the rule by which concurrent writes to this column are merged; newest when absent."
            )
        )
    );

    private static readonly Schema _definition = Named(
        "Definition",
        ObjectOf(
            Optional("name", Text, "That in the path."),
            Optional(
                "columns",
                ArrayOf(_column).AtMost(TableDefinition.MaxColumns),
                "Without it rows are any JSON objects."
            ),
            Optional(
                "key",
                WordsOf<TableKey>().Default("given"),
                "The kind of the keys that the cluster makes; revision: a row's key is the revision that made it, as 19 digits."
            ),
            Optional(
                "maxRows",
                Amount.OrNull(),
                "The maximum number of rows it may hold; a write that would make more is 507 quota-exceeded. Null or absent for any number."
            ),
            Optional(
                "maxBytes",
                Amount.OrNull(),
                "The maximum number of bytes that the keys and values of its rows may take, as they are kept. Null or absent for any."
            ),
            Optional(
                "leaderless",
                ObjectOf(
                        Optional(
                            "n",
                            OneOf(Int.AtLeast(1), Words("all")),
                            "A number places a new table: each row is on so many members. Otherwise every voter has all rows. "
                                + "So has a table whose n is the number of voters and that states no partitions, in a cluster with "
                                + "read replicas or below state version 5."
                        ),
                        Optional(
                            "partitions",
                            Int.AtLeast(1),
                            "How many partitions a placed table has: a power of two up to 1,024, by default 256. It never "
                                + "changes."
                        ),
                        Optional(
                            "w",
                            OneOf(Int.AtLeast(-1), Words("majority", "quorum", "all")),
                            "How many disks must have a write; a majority when absent. The list of tables has -1 for all."
                        ),
                        Optional(
                            "r",
                            OneOf(Int.AtLeast(-1), Words("majority", "quorum", "all")),
                            "How many replicas must respond to a read; a majority when absent. The list of tables has -1 for all."
                        ),
                        Optional(
                            "ttl",
                            Text.OrNull(),
                            "How long a row lives whose writer states no ttl: 100ms to 365d. For ever when absent."
                        ),
                        Optional("sloppy", Bool, "Whether fewer are enough when the others are unreachable.")
                    )
                    .Closed()
                    .Described(
                        "The table has no leader: any node reads and writes its rows through their replicas, also while "
                            + "there is no leader. It has no transactions, conditions, history or quotas. It can't be added to or removed from a table."
                    )
            ),
            Optional(
                "conflicts",
                Words(ConflictRules.Names),
                "The rule for writes that did not know of each other, in a table without a leader or one that clusters "
                    + "share: the latest wins; all stay, and the newest is shown; all stay, and a write must say which it "
                    + "replaces; each row of a shared table is written at one site alone; or each column is merged by itself."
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
                "The clusters that share the table: each writes it, and has what the "
                    + "others write. It names two or more. An empty list ends the sharing. So does a definition without "
                    + "it that has a revision in If-Match; any other definition without it keeps the sharing."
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
                Optional("revision", Long),
                Optional("created", Long),
                Optional("version", Long),
                Optional(
                    "rows",
                    Long,
                    "How many rows it holds; in a list of the newest revision, and of a built-in table."
                ),
                Optional(
                    "bytes",
                    Long,
                    "The bytes of their keys and values; in a list of the newest revision, and of a built-in table."
                )
            )
        )
    );

    private static readonly Schema _defined = Named(
        "TableDefined",
        AllOf(
            CommonSpec.Written,
            ObjectOf(
                Optional("kept", ArrayOf(Text), "The members that the table keeps although the request omits them."),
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
            Required("rows", Long, "How many rows went with it.")
        )
    );

    public static EndpointSpec List() =>
        new("getTables", "All tables: kv first, then those that were defined.")
        {
            Parameters = [CommonSpec.Revision, .. RequestHeaders.OfReads],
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
                    "The definition, in the form that can be put again. Of a built-in table also what "
                        + "it holds; such a response has no entity tag, and revision is what If-Match takes.",
                    Body.Json(_table),
                    ETag,
                    WriteCount
                ),
                CommonSpec.NotModified,
            ],
            Problems = [TableAbsent],
        };

    public static EndpointSpec Put() =>
        new("putTable", "Makes a table, or redefines it.")
        {
            Description =
                "Rows that are there stay as they are and are shown as the new definition says: a new column must "
                + "be nullable or have a constant default, which they show; a column that is gone no longer shows; "
                + "a type can only become any, and a column can't stop to be nullable. Of kv only maxRows and "
                + "maxBytes can be defined: anything else is a 400 that names it, and {} removes its quota.",
            Parameters =
            [
                CommonSpec.TableName,
                .. RequestHeaders.Conditions,
                .. RequestHeaders.OfWrites,
                InQuery(
                    "force",
                    Bool,
                    "Takes rows from the site that writes them, which must be lost for good: its later writes come into conflict."
                ),
            ],
            Body = Body.Json(_definition),
            Responses =
            [
                new(201, "The table is new.", Body.Json(_defined), ETag, WriteCount, Replayed),
                new(
                    200,
                    "The table was redefined; for kv always, as it was there.",
                    Body.Json(_defined),
                    ETag,
                    WriteCount,
                    Replayed
                ),
                CommonSpec.Accepted,
            ],
            Problems = [TableConflict, NotSupported, DiskFull],
        };

    public static EndpointSpec Delete() =>
        new("deleteTable", "Removes a table and all of its rows, in one revision.")
        {
            Description = "kv can't be removed.",
            Parameters = [CommonSpec.TableName, .. RequestHeaders.Conditions, .. RequestHeaders.OfWrites],
            Responses = [new(200, "The table was removed.", Body.Json(_droppedTable), Replayed), CommonSpec.Accepted],
            Problems = [TableAbsent, TableConflict, DiskFull],
        };
}
