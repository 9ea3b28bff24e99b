using RaftCluster.Node.Api;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Http.Transactions;
using RaftCluster.Node.Platform.Configuration;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.Batches;

/// <summary>Describes <c>/v1/batch</c> for the OpenAPI document.</summary>
internal static class BatchSpec
{
    private static readonly Schema _batchItem = Named(
        "BatchItem",
        AllOf(
                AnyOf(TransactionSpec.OneOperation, TransactionSpec.Request),
                ObjectOf(
                    Optional(
                        "idempotencyKey",
                        Text.Between(1, CallerOptions.MaxIdempotencyKeyLength),
                        "The outcome is stored under this key, and returned again (replayed) when "
                            + "the item is sent again; a different item with the same key gets 422."
                    )
                )
            )
            .Described(
                $"A {OperationForm.List(OperationEffect.WritesRow)} as in a transaction, "
                    + $"or a transaction whose operations all write."
            )
    );

    private static readonly Schema _batch = Named(
        "Batch",
        ObjectOf(Required("items", ArrayOf(_batchItem).Between(1, BatchWrite.MaximumItems)))
    );

    private static readonly Schema _outcome = ObjectOf([
            Required("status", Int, "The status that the item would get as a separate request: 201 for a new row."),
            .. TransactionSpec.WriteResult,
            Optional("succeeded", Bool),
            Optional("results", ArrayOf(TransactionSpec.OneResult)),
            Optional("accepted", Exactly(true)),
            Optional("index", Long),
            Optional("term", Long),
            Optional("replayed", Bool),
            Optional("problem", ProblemSpec.Details),
        ])
        .Described(
            "For an operation: revision, and its result as in a transaction, without op. For a transaction: what "
                + "/v1/txn returns. With durability leader: accepted, index and term. For a rejected item: problem."
        );

    private static readonly Schema _batchResult = Named(
        "BatchResult",
        ObjectOf(Required("revision", Long, "The highest revision of the items."), Required("items", ArrayOf(_outcome)))
    );

    public static EndpointSpec Post() =>
        new("writeBatch", "Runs many independent writes, each with its own revision and outcome.")
        {
            Description =
                "The writes share the cost of one request. A batch is not atomic; use /v1/txn for that. The "
                + $"items are proposed together, in order. A batch may have at most {BatchWrite.MaximumItems:N0} "
                + $"items and {ByteSize.Format(RequestBody.MaxLength)}. Status 200 does not mean that every item "
                + "succeeded: check each item's outcome. A malformed batch is rejected as a whole, and the "
                + "response names the location, such as items[3].key.",
            // A header's Problems are listed as errors of the whole request. Those of Fence and Site are cleared,
            // because a stale fence or another home site rejects single items, not the batch.
            Parameters =
            [
                .. RequestHeaders.OfNode,
                RequestHeaders.Durability,
                RequestHeaders.Forward,
                RequestHeaders.Fence with
                {
                    Problems = [],
                },
                RequestHeaders.Site with
                {
                    Problems = [],
                },
            ],
            Body = Body.Json(_batch),
            Responses = [new(200, "The outcome of each item, in the order of the request.", Body.Json(_batchResult))],
        };
}
