using RaftCluster.Node.Api;
using RaftCluster.Node.Budgets;

namespace RaftCluster.Node.Http;

/// <content>The memory of a response that its client has not read yet.</content>
internal sealed partial class Call
{
    private Reservation? _response;

    /// <summary>How much of the room for answers it holds.</summary>
    public long RoomOfAnswer { get; private set; }

    /// <summary>Takes room for an answer before it is written.</summary>
    /// <returns>The refusal of a read for which there is none; null when the answer may be written.</returns>
    public Problem? RefuseLongAnswer(long length)
    {
        if (length <= Math.Max(RoomOfAnswer, ResponseSlice.Free) || IsHead || Refused is not null)
        {
            return null;
        }

        var refusal = RefuseWithoutRoom(length);
        TakeRoomForAnswer(refusal is null ? length : 0);
        return refusal;
    }

    /// <summary>The refusal of a read while an answer of a length has no room; otherwise null.</summary>
    public Problem? RefuseWithoutRoom(long length) => MayChange || AdmitsResponse(length)
        ? null
        : new(ProblemCode.Overloaded, "responses that clients have not read yet take all the memory for them")
        {
            Retryable = true,
        };

    /// <summary>
    /// Whether the budget has memory for a response now. <see cref="long.MaxValue"/> asks for any long one.
    /// </summary>
    public bool AdmitsResponse(long length) =>
        length <= ResponseSlice.Free
        || api.Budgets.Responses.WouldAdmit(
            length == long.MaxValue ? MemoryBudget.Small + 1 : CostOf(length), BudgetOwner);

    /// <summary>One very long response must not keep all others out.</summary>
    private long CostOf(long length) => Math.Min(length, api.Budgets.Responses.Maximum / 4);

    /// <summary>Counts bytes that wait for the client. Of an answer in parts, the longest part counts.</summary>
    public void TakeRoomForAnswer(long length)
    {
        if (length > Math.Max(RoomOfAnswer, ResponseSlice.Free))
        {
            if (_response is null)
            {
                _response = api.Budgets.Responses.Open(BudgetOwner);
                http.Response.RegisterForDispose(_response);
            }

            _response.Resize(CostOf(length));
            RoomOfAnswer = length;
        }
    }
}
