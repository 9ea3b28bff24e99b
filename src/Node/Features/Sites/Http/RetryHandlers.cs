using RaftCluster.Node.Api;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Delays a write of rows without a home while another site may have its first attempt. <see cref="SumRetry"/> and
/// <see cref="MovedRetry"/> have the rules. Each method returns null if the write need not wait.
/// </summary>
internal static class RetryHandlers
{
    public static Task? TryDelayRow(Call call, Handler serveLocally) =>
        call.IsWrite && call.Options.IsRetryable && MayWait(call) ? DelayRow(call, serveLocally) : null;

    public static Task? TryDelayTransaction(Call call, TransactionInput input, byte[] body) =>
        call.IsWrite && call.Options.IsRetryable && MayWait(call) ? DelayTransaction(call, input, body) : null;

    public static Task? TryDelayBatch(Call call, BatchItem[] items, byte[] body) =>
        MayWait(call) ? DelayBatch(call, items, body) : null;

    private static bool MayWait(Call call) => SumRetry.IsCandidate(call) || MovedRetry.FindFailover(call) is not null;

    // These three are apart from their callers, so that other writes allocate no closure.
    private static Task? DelayRow(Call call, Handler serveLocally) =>
        TablePath.Read(call, out var table) is null
            ? Delay(
                call,
                [table],
                HttpMethods.IsDelete(call.Method) ? [] : [table],
                KeysOfRowAsync,
                () => serveLocally(call)
            )
            : null;

    private static Task? DelayTransaction(Call call, TransactionInput input, byte[] body) =>
        Delay(
            call,
            TablesOf(input),
            WrittenBy(input),
            _ => new((null, HomeIdempotencyKeys.Of(call, body))),
            () => WritePath.RunAsync(call, new TransactionWrite(input), body)
        );

    private static Task? DelayBatch(Call call, BatchItem[] items, byte[] body)
    {
        var retryable = items.Where(static item => item.Key is not null).Select(static item => item.Input);
        return Delay(
            call,
            retryable.SelectMany(TablesOf),
            retryable.SelectMany(WrittenBy),
            _ => new((null, HomeIdempotencyKeys.Of(call, items, body))),
            () => BatchWrite.RunAsync(call, items, body)
        );
    }

    private static Task? Delay(
        Call call,
        IEnumerable<string> named,
        IEnumerable<string> written,
        Func<Call, ValueTask<(Problem? Problem, HomeIdempotencyKeys? Keys)>> readKeys,
        Func<ValueTask> serve
    )
    {
        return SumRetry.IsCandidate(call) && SumRetry.Find(call, written) is { } retry
            ? WaitAsync(retry)
            : TryServeMoved();

        async Task WaitAsync(SumRetry retry)
        {
            var (problem, keys) = await readKeys(call);
            problem ??= await retry.WaitAsync(keys, ChannelTo);
            await (problem is not null ? call.RejectAsync(problem).AsTask() : TryServeMoved() ?? serve().AsTask());
        }

        Task? TryServeMoved() =>
            MovedRetry.FindFailover(call) is { } failover
                ? MovedRetry.TryServe(call, failover, named, ChannelTo)
                : null;

        IHomeChannel ChannelTo(HomeRoute row) => new HomeChannel(call, row, [], serve);
    }

    private static async ValueTask<(Problem?, HomeIdempotencyKeys?)> KeysOfRowAsync(Call call)
    {
        var (problem, body) = await SharedHandlers.PeekBodyAsync(call);
        return (problem, HomeIdempotencyKeys.Of(call, body));
    }

    private static IEnumerable<string> TablesOf(TransactionInput input) =>
        input.Tables().Select(static named => named.Table);

    private static IEnumerable<string> WrittenBy(TransactionInput input) =>
        input.Touches().Where(static keys => keys.Writes).Select(static keys => keys.Table);
}
