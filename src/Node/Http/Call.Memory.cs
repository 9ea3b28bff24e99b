using RaftCluster.Node.Api;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Http;

/// <content>
/// A call is one HTTP request and its response. This part reserves memory in the node's budget for a response that its
/// client has not read yet. The reservation counts against the caller's share (<c>BudgetOwner</c>), and is released
/// when the request ends.
/// </content>
internal sealed partial class Call
{
    private Reservation? _responseMemory;

    /// <summary>The response length that it has reserved in the memory budget for responses.</summary>
    public long ReservedResponseBytes { get; private set; }

    /// <summary>Reserves memory for a response before it is written.</summary>
    /// <returns>
    /// The error for a read whose response does not fit into the budget; null when the response may be written.
    /// </returns>
    public Problem? ReserveResponseOrReject(long length)
    {
        // The fixed charge for each request (UnchargedBytes) covers a short response.
        var isCovered = length <= Math.Max(ReservedResponseBytes, ResponseSlice.UnchargedBytes);
        // A response to HEAD has no body, and a request that is rejected already needs no second error.
        if (isCovered || IsHead || Rejection is not null)
        {
            return null;
        }

        var rejection = RejectIfOverBudget(length);
        ReserveResponse(rejection is null ? length : 0);
        return rejection;
    }

    /// <summary>
    /// Rejects a read if the budget has no memory for a response of this length. Returns null otherwise. A request that
    /// may change something is never rejected here, because its client must learn the outcome.
    /// </summary>
    public Problem? RejectIfOverBudget(long length) =>
        MayChange || AdmitsResponse(length)
            ? null
            : new(ProblemCode.Overloaded, "the memory for responses that clients have not read yet is used up")
            {
                Retryable = true,
            };

    /// <summary>
    /// Whether the budget has memory for a response now. <see cref="long.MaxValue"/> means a long response of unknown
    /// length, for which it tests the smallest amount that the budget treats as large.
    /// </summary>
    public bool AdmitsResponse(long length) =>
        length <= ResponseSlice.UnchargedBytes
        || api.Budgets.Responses.WouldAdmit(
            length == long.MaxValue ? MemoryBudget.MaxSmallSize + 1 : CostOf(length),
            BudgetOwner
        );

    /// <summary>Caps the charge, so that one very long response does not block all others.</summary>
    private long CostOf(long length) => Math.Min(length, api.Budgets.Responses.Maximum / 4);

    /// <summary>
    /// Reserves memory for bytes that wait for the client. For a response in slices, the longest slice counts.
    /// </summary>
    public void ReserveResponse(long length)
    {
        if (length > Math.Max(ReservedResponseBytes, ResponseSlice.UnchargedBytes))
        {
            if (_responseMemory is null)
            {
                _responseMemory = api.Budgets.Responses.Open(BudgetOwner);
                http.Response.RegisterForDispose(_responseMemory);
            }

            _responseMemory.Resize(CostOf(length));
            ReservedResponseBytes = length;
        }
    }
}
