using RaftCluster.Node.Api;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Http.Transactions;
using RaftCluster.Node.Platform.Configuration;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.Batches;

/// <summary>Describes <c>/v1/batch</c>.</summary>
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
                        "The outcome is kept under it, and returned again (replayed) when "
                            + "the item is sent again; another item under the same key is 422."
                    )
                )
            )
            .Described(
                $"A {OperationForm.List(OperationEffect.WritesRow)} as in a transaction, or a transaction whose operations all write."
            )
    );

    private static readonly Schema _batch = Named(
        "Batch",
        ObjectOf(Required("items", ArrayOf(_batchItem).Between(1, BatchWrite.MaximumItems)))
    );

    private static readonly Schema _outcome = ObjectOf([
            Required("status", Int, "The status that a request of its own would have had: 201 for a row that is new."),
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
            "Of an operation: revision and what the operation has in a transaction's results, without op. Of a transaction: what "
                + "/v1/txn returns. Of what was accepted only (durability leader): accepted, index, term. Of what was rejected: problem."
        );

    private static readonly Schema _batchResult = Named(
        "BatchResult",
        ObjectOf(Required("revision", Long, "The latest of the items."), Required("items", ArrayOf(_outcome)))
    );

    public static EndpointSpec Post() =>
        new("writeBatch", "Does many writes, each decided by itself, with a revision and an outcome of its own.")
        {
            Description =
                "They share the cost of one request. Not atomic: that is /v1/txn. They are proposed together, in their order. "
                + $"At most {BatchWrite.MaximumItems:N0} items and {ByteSize.Format(RequestBody.MaxLength)}. 200 says only that each "
                + "item has its own outcome. A malformed batch is rejected as a whole, and the response names the location: items[3].key.",
            // A fence or another home rejects single items, not the batch.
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
            Responses = [new(200, "The outcome of each item, in their order.", Body.Json(_batchResult))],
        };
}
