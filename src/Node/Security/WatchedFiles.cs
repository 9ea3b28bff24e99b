using RaftCluster.Node.Faults;
using RaftCluster.Shared;

namespace RaftCluster.Node.Security;

/// <summary>
/// Something that is made of a few small files, and made anew when they change: certificates and tokens are replaced while a node
/// runs. They are looked at when it is asked for, at most every few seconds. For any thread.
/// </summary>
internal sealed partial class WatchedFiles<T>
    where T : class
{
    private static readonly TimeSpan _between = TimeSpan.FromSeconds(5);

    private readonly string[] _files;
    private readonly Func<byte[][], T> _read;
    private readonly Func<T, T, string?>? _refuse;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly Lock _one = new();
    private byte[][] _contents;
    private volatile T _current;
    private long _lookedAt;
    private string? _lastReason;

    /// <summary>Reads them.</summary>
    /// <param name="files">The files.</param>
    /// <param name="read">Makes it of their contents, or throws an <see cref="InvalidDataException"/> that names the file.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">Told when a change can't be used.</param>
    /// <param name="refuse">Says why what is there now must not be replaced by what was read anew; null when it may.</param>
    /// <exception cref="InvalidDataException">A file holds something else.</exception>
    /// <exception cref="IOException">A file can't be read.</exception>
    /// <exception cref="UnauthorizedAccessException">A file may not be read.</exception>
    public WatchedFiles(string[] files, Func<byte[][], T> read, TimeProvider time, ILogger log, Func<T, T, string?>? refuse = null)
    {
        (_files, _read, _time, _log, _refuse) = (files, read, time, log, refuse);
        _contents = Contents();
        _current = read(_contents);
        _lookedAt = time.GetTimestamp();
    }

    /// <summary>What the files hold; what they held before while that can't be used.</summary>
    public T Current
    {
        get
        {
            if (_time.GetElapsedTime(Volatile.Read(ref _lookedAt)) >= _between && _one.TryEnter())
            {
                try
                {
                    Look();
                }
                finally
                {
                    _one.Exit();
                }
            }

            return _current;
        }
    }

    private void Look()
    {
        Volatile.Write(ref _lookedAt, _time.GetTimestamp());
        try
        {
            var contents = Contents();
            if (contents.Zip(_contents).All(pair => pair.First.AsSpan().SequenceEqual(pair.Second)))
            {
                _lastReason = null;
                return;
            }

            var next = _read(contents);
            if (_refuse?.Invoke(_current, next) is { } reason)
            {
                Keep(reason);
                return;
            }

            (_current, _contents, _lastReason) = (next, contents, null);
            LogRead(_log, string.Join(", ", _files));
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            // Half of them may be replaced yet: the next look finds the rest.
            Keep(OneLine.Of(unusable));
        }
    }

    /// <summary>Says once why: the files are looked at again and again.</summary>
    private void Keep(string reason)
    {
        if (_lastReason != reason)
        {
            _lastReason = reason;
            LogKept(_log, reason);
        }
    }

    private byte[][] Contents() => [.. _files.Select(TextFile.ReadBytes)];

    [LoggerMessage(1801, LogLevel.Information, "read anew: {Files}")]
    private static partial void LogRead(ILogger log, string files);

    [LoggerMessage(1802, LogLevel.Warning, "what was read before stays in use: {Reason}")]
    private static partial void LogKept(ILogger log, string reason);
}
