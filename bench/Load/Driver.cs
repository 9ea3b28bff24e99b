using System.Diagnostics;
using System.Net.Sockets;

namespace RaftCluster.Bench.Load;

/// <summary>Drives one connection on one thread, and keeps all its slots busy until the round ends.</summary>
/// <param name="connect">Opens a connection.</param>
/// <param name="rows">How many rows there are to choose from.</param>
/// <param name="seed">Chooses the rows.</param>
internal sealed class Driver(Func<IConnection> connect, int rows, ulong seed)
{
    /// <summary>
    /// After this many consecutive broken connections the server is considered down. Retrying would only waste
    /// processor time.
    /// </summary>
    private const int MaximumFailuresInARow = 20;

    private const int MaximumRefusals = 20;

    private ulong _state = (seed * 0x9E3779B97F4A7C15) | 1;

    /// <summary>How long the good responses took.</summary>
    public Histogram Latency { get; } = new();

    /// <summary>The number of wrong or missing responses.</summary>
    public long Errors { get; private set; }

    /// <summary>What the last error was, for the report; null when there was none.</summary>
    public string? LastError { get; private set; }

    /// <summary>Sends and receives until <paramref name="until"/>.</summary>
    /// <param name="until">A <see cref="Stopwatch.GetTimestamp"/>.</param>
    /// <param name="stop">Cancels it.</param>
    public void Run(long until, CancellationToken stop)
    {
        var failures = 0;
        while (Stopwatch.GetTimestamp() < until && !stop.IsCancellationRequested && failures < MaximumFailuresInARow)
        {
            try
            {
                using var connection = connect();
                Drive(connection, until, ref failures, stop);
            }
            catch (Exception broken) when (broken is IOException or SocketException)
            {
                failures++;
                Errors++;
                LastError = broken.Message;
            }
        }
    }

    /// <summary>Touches each row of a range once, in order.</summary>
    /// <param name="first">The first row.</param>
    /// <param name="last">The first row that isn't touched.</param>
    /// <param name="step">How many rows a request touches.</param>
    /// <exception cref="IOException">A response was wrong.</exception>
    public void Sweep(int first, int last, int step)
    {
        using var connection = connect();
        Complete(connection, (last - first + step - 1) / step, number => first + (number * step));
    }

    /// <summary>
    /// Sends the given number of requests for each slot of the connection, to rows that the seed chooses.
    /// </summary>
    /// <exception cref="IOException">A response was wrong.</exception>
    public void Send(int each)
    {
        using var connection = connect();
        Complete(connection, each * connection.Slots, _ => NextRow());
    }

    private static void Complete(IConnection connection, int requests, Func<int, int> rowOf)
    {
        var rowsUnderWay = new int[connection.Slots];
        var sent = 0;
        var underWay = 0;
        var refusals = 0;
        void Send(int slot, int row)
        {
            rowsUnderWay[slot] = row;
            connection.Send(slot, row);
        }

        for (; underWay < connection.Slots && sent < requests; underWay++)
        {
            Send(underWay, rowOf(sent++));
        }

        while (underWay > 0)
        {
            var answer = connection.Receive();
            if (!answer.Good)
            {
                // An overloaded server rejects the request or reports an unknown outcome. Retry the row a limited
                // number of times.
                if (++refusals > MaximumRefusals)
                {
                    throw new IOException($"a request failed again and again: {What(answer)}");
                }

                Send(answer.Slot, rowsUnderWay[answer.Slot]);
                continue;
            }

            underWay--;
            if (sent < requests)
            {
                Send(answer.Slot, rowOf(sent++));
                underWay++;
            }
        }
    }

    private static string What(Answer answer) =>
        answer.Status == 0
            ? "an answer was not what was asked for"
            : $"an answer was not what was asked for: status {answer.Status}";

    private void Drive(IConnection connection, long until, ref int failures, CancellationToken stop)
    {
        var begun = new long[connection.Slots];
        for (var slot = 0; slot < begun.Length; slot++)
        {
            begun[slot] = Stopwatch.GetTimestamp();
            connection.Send(slot, NextRow());
        }

        while (true)
        {
            var answer = connection.Receive();
            var now = Stopwatch.GetTimestamp();
            if (now >= until || stop.IsCancellationRequested)
            {
                return;
            }

            if (answer.Good)
            {
                failures = 0;
                Latency.Record((long)Stopwatch.GetElapsedTime(begun[answer.Slot], now).TotalNanoseconds);
            }
            else
            {
                Errors++;
                LastError = What(answer);
            }

            begun[answer.Slot] = now;
            connection.Send(answer.Slot, NextRow());
        }
    }

    private int NextRow()
    {
        _state ^= _state << 13;
        _state ^= _state >> 7;
        _state ^= _state << 17;
        return (int)(_state % (ulong)rows);
    }
}
