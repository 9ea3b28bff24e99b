using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench.Feeds;

/// <summary>
/// Watches a thousand keys, each by itself, and writes them in turn at a steady rate. It times each write until its
/// event arrives.
/// </summary>
internal static class WatchRound
{
    private const int Keys = 1_000;
    private const int WritesASecond = 2_000;

    /// <summary>
    /// It divides <see cref="Keys"/>: one writer alone writes a key, so its events come in the order of its writes.
    /// </summary>
    private const int Writers = 100;

    /// <summary>Runs it.</summary>
    /// <exception cref="IOException">A write failed, or an event did not come.</exception>
    public static RoundResult Run(IPEndPoint node, Rows rows, TimeSpan duration, CancellationToken stop)
    {
        var turns = Math.Max(1, (int)(duration.TotalSeconds * WritesASecond / Keys));
        var sentAt = new long[turns * Keys];
        var seen = new int[Keys];
        const int Share = Keys / ClientLoad.UsualConnections;
        var watches = Enumerable
            .Range(0, Keys)
            .Chunk(Share)
            .Select(watched => new WatchConnection(node, rows, watched))
            .ToList();
        var writers = Enumerable
            .Range(0, Writers)
            .Select(_ => Dialects.EtcdGrpc.Open(node, Work.Put, rows, 1))
            .ToList();

        // The threads need a moment to start.
        var begun = Stopwatch.GetTimestamp() + (Stopwatch.Frequency / 5);
        var latency = new Histogram();
        try
        {
            Task.WaitAll(
                [
                    .. watches.Select(watch => OnThread(() => Read(watch))),
                    .. writers.Select((writer, first) => OnThread(() => Write(writer, first))),
                ],
                stop
            );
            return new RoundResult(Stopwatch.GetElapsedTime(begun).TotalSeconds, latency.Count, 0, null, latency);
        }
        catch (AggregateException failed) when (failed.InnerException is IOException or SocketException)
        {
            throw new IOException($"the watches stopped: {failed.InnerException.Message}", failed);
        }
        finally
        {
            watches.ForEach(watch => watch.Dispose());
            writers.ForEach(writer => writer.Dispose());
        }

        void Read(WatchConnection watch)
        {
            for (var left = turns * Share; left > 0; )
            {
                for (var (row, events) = watch.Receive(); events > 0; events--, left--)
                {
                    var took = Stopwatch.GetElapsedTime(sentAt[(seen[row]++ * Keys) + row]);
                    lock (latency)
                    {
                        latency.Record((long)took.TotalNanoseconds);
                    }
                }
            }
        }

        void Write(IConnection writer, int first)
        {
            for (var write = first; write < sentAt.Length; write += Writers)
            {
                var early = TimeSpan.FromSeconds((double)write / WritesASecond) - Stopwatch.GetElapsedTime(begun);
                if (early > TimeSpan.Zero && stop.WaitHandle.WaitOne(early))
                {
                    return;
                }

                sentAt[write] = Stopwatch.GetTimestamp();
                writer.Send(0, write % Keys);
                if (!writer.Receive().Good)
                {
                    throw new IOException("a write was refused");
                }
            }
        }
    }

    private static Task OnThread(Action act) =>
        Task.Factory.StartNew(act, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
}
