using RaftCluster.Node.Api;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Http;

/// <content>
/// A call is one HTTP request and its response. This part reserves memory for a response that its client has not read
/// yet, in the node's budget for responses (<c>api.Budgets.Responses</c>). The reservation counts against the caller's
/// share (<c>BudgetOwner</c>), and is released when the request ends.
/// <para>
/// A read first calls <see cref="ReserveResponseOrReject"/>. If that fails, it may wait with
/// <see cref="WaitForResponseMemoryAsync"/> before it gives up.
/// </para>
/// </content>
internal sealed partial class Call
{
    private Reservation? _responseMemory;

    /// <summary>The response length that it has reserved in the memory budget for responses.</summary>
    public long ReservedResponseBytes { get; private set; }

    public TimeSpan MemoryWait => HasOptions ? Options.Wait : api.Options.Wait;

    private Reservation ResponseMemory
    {
        get
        {
            if (_responseMemory is null)
            {
                _responseMemory = api.Budgets.Responses.Open(BudgetOwner);
                http.Response.RegisterForDispose(_responseMemory);
            }

            return _responseMemory;
        }
    }

    /// <summary>Waits for the memory of a response that the budget has just rejected, and reserves it.</summary>
    /// <param name="heldBytes">What the request keeps in memory meanwhile.</param>
    /// <returns>False if it got none in time, or waiting requests hold too much already.</returns>
    public async ValueTask<bool> WaitForResponseMemoryAsync(long length, long heldBytes, TimeSpan timeout)
    {
        // What waiting requests hold has a budget of its own. OrAlone lets a single large reservation exceed it.
        using var held = api.Budgets.WaitingRows.Open();
        if (!held.TryResize(heldBytes, Admission.OrAlone))
        {
            return false;
        }

        // Release what is reserved so far, so as not to hold memory while waiting for more. The object stays usable.
        ResponseMemory.Dispose();
        var isGranted = await ResponseMemory.TryResizeAsync(CostOf(length), timeout, api.Time, Aborted);
        ReservedResponseBytes = isGranted ? length : 0;
        return isGranted;
    }

    /// <summary>
    /// Waits until the budget could admit a response that does not count as small. Nothing stays reserved, because a
    /// list of rows reserves its memory later, slice by slice.
    /// </summary>
    /// <returns>The error if it has none in time; otherwise null.</returns>
    public async ValueTask<Problem?> AdmitListAsync()
    {
        const int MinLargeSize = MemoryBudget.MaxSmallSize + 1;
        if (RejectIfOverBudget(MinLargeSize) is not { } overloaded)
        {
            return null;
        }

        using var probe = api.Budgets.Responses.Open(BudgetOwner);
        return await probe.TryResizeAsync(MinLargeSize, MemoryWait, api.Time, Aborted) ? null : overloaded;
    }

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
    private Problem? RejectIfOverBudget(long length) =>
        MayChange || AdmitsResponse(length)
            ? null
            : new(ProblemCode.Overloaded, "the memory for responses that clients have not read yet is used up")
            {
                Retryable = true,
            };

    /// <summary>Whether the budget has memory for a response now.</summary>
    public bool AdmitsResponse(long length) =>
        length <= ResponseSlice.UnchargedBytes || api.Budgets.Responses.WouldAdmit(CostOf(length), BudgetOwner);

    /// <summary>Caps the charge, so that one very long response does not block all others.</summary>
    private long CostOf(long length) => Math.Min(length, api.Budgets.Responses.Maximum / 4);

    /// <summary>
    /// Reserves memory for bytes that wait for the client. For a response in slices, the longest slice counts.
    /// </summary>
    public void ReserveResponse(long length)
    {
        if (length > Math.Max(ReservedResponseBytes, ResponseSlice.UnchargedBytes))
        {
            ResponseMemory.Resize(CostOf(length));
            ReservedResponseBytes = length;
        }
    }
}
