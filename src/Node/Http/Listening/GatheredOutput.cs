using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// Batches the responses of an HTTP/2 connection into fewer socket writes. The server flushes each response separately,
/// and a socket write costs more than a small read does. So a flush is queued behind the work that is already waiting,
/// which can add its responses first.
/// </summary>
internal static class GatheredOutput
{
    private static readonly PipeOptions _options = new(
        readerScheduler: new BehindWaitingWork(),
        writerScheduler: PipeScheduler.ThreadPool,
        useSynchronizationContext: false
    );

    /// <summary>How long a client has to read the last responses of a connection that ends.</summary>
    private static readonly TimeSpan _drainTimeout = TimeSpan.FromMinutes(1);

    /// <summary>The connection middleware that installs the batching.</summary>
    public static ConnectionDelegate Before(ConnectionDelegate next) =>
        async connection =>
        {
            // Skip a TLS connection that negotiated HTTP/1.1.
            if (
                connection.Features.Get<ITlsApplicationProtocolFeature>() is { } tls
                && !tls.ApplicationProtocol.Span.SequenceEqual("h2"u8)
            )
            {
                await next(connection);
                return;
            }

            // The server writes into a pipe instead of the socket, and SendAsync copies from there.
            var transport = connection.Transport;
            var responses = new Pipe(_options);
            var refund = new WindowRefund(wakeSender: responses.Reader.CancelPendingRead);
            connection.Features.Set(refund);
            var sending = SendAsync(responses.Reader, refund, transport.Output);
            connection.Transport = new DuplexPipe(transport.Input, responses.Writer);
            try
            {
                await next(connection);
            }
            finally
            {
                await responses.Writer.CompleteAsync();
                try
                {
                    await sending.WaitAsync(_drainTimeout);
                }
                catch (TimeoutException)
                {
                    connection.Abort();
                    await sending;
                }

                connection.Transport = transport;
            }
        };

    /// <summary>
    /// Copies all waiting responses to the socket with one flush, until the server or the client has finished.
    /// </summary>
    private static async Task SendAsync(PipeReader responses, WindowRefund refund, PipeWriter output)
    {
        try
        {
            ReadResult read;
            do
            {
                read = await responses.ReadAsync();
                foreach (var segment in read.Buffer)
                {
                    output.Write(segment.Span);
                }

                responses.AdvanceTo(read.Buffer.End);

                // The server flushes only complete frames, so another one may follow here.
                refund.WriteTo(output);
            } while (!(await output.FlushAsync()).IsCompleted && !read.IsCompleted);
        }
        catch (Exception disconnected) when (disconnected is IOException or OperationCanceledException)
        {
            // The server learns from its input that the client is gone.
        }
        finally
        {
            await responses.CompleteAsync();
        }
    }

    /// <summary>Runs the sender at the end of the thread pool's global queue; at once if no work is waiting.</summary>
    private sealed class BehindWaitingWork : PipeScheduler
    {
        public override void Schedule(Action<object?> action, object? state)
        {
            if (System.Threading.ThreadPool.PendingWorkItemCount == 0)
            {
                action(state);
            }
            else
            {
                _ = System.Threading.ThreadPool.UnsafeQueueUserWorkItem(action, state, preferLocal: false);
            }
        }
    }
}
