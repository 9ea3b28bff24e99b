using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.Transactions;

/// <summary>Describes <c>/v1/txn</c> for the OpenAPI document.</summary>
internal static class TransactionSpec
{
    private static readonly Field _key64 = Optional(
        "key64",
        Base64,
        "The key of a row of kv as base64, instead of key."
    );

    private static readonly Schema _condition = Named(
        "Condition",
        ObjectOf(
                Optional("table", Text.Default(TableNames.KeyValue)),
                Optional("key", Text),
                _key64,
                Optional("op", Words(Where.Operators).Default("eq")),
                Optional("revision", Long),
                Optional("version", Long),
                Optional("created", Long),
                Optional("exists", Bool),
                Optional("value", Any),
                Optional("value64", Base64Text),
                Optional("column", Text)
            )
            .Described(
                "Checks one property of one row: revision, version, created (0 without a row), exists, value or "
                    + "value64, or a column, which is compared with value. In kv, text is compared bytewise, "
                    + "and a JSON number numerically (0 without a "
                    + "row). In a table with columns, value without column is a complete row, and op must be eq. "
                    + "The operators in, prefix and contains apply only to a column."
            )
    );

    public static readonly Schema OneOperation = Named(
        "Operation",
        ObjectOf(
                Required("op", Words(OperationForm.All.Select(form => form.Name))),
                Optional("table", Text.Default(TableNames.KeyValue)),
                Optional("key", Text),
                _key64,
                Optional("value", Any),
                Optional("value64", Base64Text),
                Optional("contentType", Text.AtMost(FieldLimits.MaximumContentTypeLength)),
                Optional("ttl", Text),
                Optional("lease", OneOf(Long, Text), "A lease's id: a number, or the same as text."),
                Optional("prefix", Text),
                Optional("prefix64", Base64, "Only for kv: prefix as base64."),
                Optional("start", Text),
                Optional("start64", Base64, "Only for kv: start as base64."),
                Optional("end", Text),
                Optional("end64", Base64, "Only for kv: end as base64."),
                Optional("all", Bool),
                Optional("limit", Int.Between(1, Operation.Range.MaximumLimit).Default(Operation.Range.MaximumLimit)),
                Optional("keys", Bool),
                Optional("count", Bool),
                Optional("order", Words("asc", "desc")),
                Optional("by", Number),
                Optional("column", Text)
            )
            .Described(string.Join(' ', OperationForm.All.Select(form => $"{form.Name}: {MembersOf(form)}.")))
    );

    public static readonly Schema Request = Named(
        "Transaction",
        ObjectOf(
            Optional("if", ArrayOf(_condition).AtMost(Transaction.MaximumOperations)),
            Optional(
                "then",
                ArrayOf(OneOperation),
                $"At most {Transaction.MaximumOperations:N0} operations in the then and else branches together."
            ),
            Optional("else", ArrayOf(OneOperation))
        )
    );

    /// <summary>The members of the result of an operation that writes.</summary>
    public static readonly Field[] WriteResult =
    [
        Optional("revision", Long),
        Optional("version", Long),
        Optional("key", Text),
        Optional("lease", Long),
        // The same id as text, for clients that can't represent large numbers exactly.
        CommonSpec.AsText("lease"),
        Optional("deleted", Any),
        Optional("found", Bool),
        Optional("value", Number),
    ];

    public static readonly Schema OneResult = Named(
        "Result",
        ObjectOf([
                Required("op", Text),
                .. WriteResult,
                Optional("row", Any),
                Optional("items", ArrayOf(Any)),
                Optional("count", Long),
                Optional("more", Bool),
            ])
            .Described(
                "An operation's result. put, patch, add and append return revision and version (put also a "
                    + "generated key, add the new value, patch found); delete returns deleted (true or false); "
                    + "deleteRange returns deleted (a count); get returns row (or null); "
                    + "range returns items, count and more."
            )
    );

    private static readonly Schema _transacted = Named(
        "Transacted",
        ObjectOf(
            Required(
                "succeeded",
                Bool,
                "True if all conditions held and the then branch ran; false if the else branch ran."
            ),
            Required("revision", Long),
            Required("results", ArrayOf(OneResult))
        )
    );

    public static EndpointSpec Post() =>
        new(
            "transact",
            "Applies operations atomically, in one revision, on any tables. The then branch "
                + "runs if all conditions are true, and the else branch otherwise. Operations run in "
                + "order, and each sees the effects of the earlier ones."
        )
        {
            Description =
                $"The body may have at most {ByteSize.Format(RequestBody.MaxLength)}. A rejection names the "
                + "location, such as then[3].key. To write, a token needs the role write.",
            Parameters = [.. RequestHeaders.OfWrites, RequestHeaders.Site, RequestHeaders.Fallback],
            Body = Body.Json(Request),
            Responses = [new(200, "The result.", Body.Json(_transacted), Replayed), CommonSpec.Accepted],
            Problems =
            [
                Absent,
                TableAbsent,
                LeaseAbsent,
                Conflict,
                ConflictOpen,
                LeaseFull,
                NotCaughtUp,
                NotSupported,
                DiskFull,
                QuotaExceeded,
                UniqueViolation,
            ],
        };

    /// <summary>Lists, for people, the JSON members that an operation accepts.</summary>
    private static string MembersOf(OperationForm form) =>
        form.Name switch
        {
            "put" => "key (omit it to have one generated), value or value64, contentType, ttl or lease",
            "delete" or "get" => "key",
            "deleteRange" => "prefix, or start and end, or all for all rows",
            "range" => "prefix, or start and end; limit, keys, count, order",
            "patch" => "key, value (RFC 7396, or a list of set and remove steps)",
            "add" => "key, by (1), column, ttl for a new row",
            "append" => "key (of kv only), value or value64, contentType for a new row",
            _ => throw new InvalidOperationException(
                $"{nameof(TransactionSpec)} does not describe the operation {form.Name}"
            ),
        };
}
