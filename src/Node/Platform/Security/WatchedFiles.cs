using RaftCluster.Node.Platform.Faults;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Security;

/// <summary>
/// A value that is parsed from a few small files and reloaded when they change, so that certificates and tokens can be
/// replaced while a node runs. The files are polled when the value is read, at most every few seconds. Thread-safe.
/// </summary>
internal sealed partial class WatchedFiles<T>
    where T : class
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(5);

    // Poll faster in fallback, because the files may have been read in the middle of their replacement.
    private static readonly TimeSpan _fallbackPollInterval = TimeSpan.FromMilliseconds(100);

    private readonly string[] _files;
    private readonly Func<byte[][], T> _read;
    private readonly Func<T, T, string?>? _validateChange;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly Lock _gate = new();
    private byte[][] _contents;
    private volatile T _current;

    // Whether _current came from Fallback, because the files can't be used.
    private volatile bool _isInFallback;
    private long _polledAt;

    // Why the files were last found unusable, so that the same warning is not logged at every poll.
    private string? _lastReason;

    /// <summary>Reads the files.</summary>
    /// <param name="files">The files.</param>
    /// <param name="read">
    /// Parses their contents, or throws an <see cref="InvalidDataException"/> that names the file.
    /// </param>
    /// <param name="time">The clock.</param>
    /// <param name="log">Gets a warning if a change can't be used.</param>
    /// <param name="validateChange">
    /// Returns why the current value must not be replaced by a new one; null if it may.
    /// </param>
    /// <exception cref="InvalidDataException">A file's content is invalid.</exception>
    /// <exception cref="IOException">A file can't be read.</exception>
    /// <exception cref="UnauthorizedAccessException">A file may not be read.</exception>
    public WatchedFiles(
        string[] files,
        Func<byte[][], T> read,
        TimeProvider time,
        ILogger log,
        Func<T, T, string?>? validateChange = null
    )
    {
        _files = files;
        _read = read;
        _time = time;
        _log = log;
        _validateChange = validateChange;
        _contents = ReadContents();
        _current = read(_contents);
        _polledAt = time.GetTimestamp();
    }

    /// <summary>
    /// Creates a substitute value, given the reason, while the files are missing, forbidden or malformed. Without it,
    /// the previous value stays in use.
    /// </summary>
    public Func<string, T>? Fallback { get; init; }

    /// <summary>The current value. If the files can't be used, it is the previous value or the fallback.</summary>
    public T Current
    {
        get
        {
            // Only one thread polls. The others do not wait for it, and get the previous value.
            var interval = _isInFallback ? _fallbackPollInterval : _pollInterval;
            if (_time.GetElapsedTime(Volatile.Read(ref _polledAt)) >= interval && _gate.TryEnter())
            {
                try
                {
                    Poll();
                }
                finally
                {
                    _gate.Exit();
                }
            }

            return _current;
        }
    }

    private void Poll()
    {
        Volatile.Write(ref _polledAt, _time.GetTimestamp());
        try
        {
            var contents = ReadContents();
            var isSame = contents.Zip(_contents).All(pair => pair.First.AsSpan().SequenceEqual(pair.Second));
            if (isSame)
            {
                // Outside the fallback, these are the good contents, so a later failure deserves a new warning.
                if (!_isInFallback)
                {
                    _lastReason = null;
                }

                return;
            }

            if (Fallback is not null)
            {
                // Remember them before parsing, so that the next poll finds malformed contents unchanged, and does not
                // parse them again.
                _contents = contents;
            }

            var next = _read(contents);
            if (_validateChange?.Invoke(_current, next) is { } reason)
            {
                WarnUnchanged(reason);
                return;
            }

            _current = next;
            _contents = contents;
            _lastReason = null;
            _isInFallback = false;
            LogRead(_log, string.Join(", ", _files));
        }
        catch (Exception unusable) when (Fallback is not null && IsCausedByFiles(unusable))
        {
            if (unusable is not InvalidDataException)
            {
                // Store a dummy, so that the same contents count as new when the files are back.
                _contents = [.. _files.Select(static _ => new byte[] { byte.MaxValue })];
            }

            var reason = OneLine.Of(unusable);
            // Create the fallback, which logs a warning, only when the reason is new.
            _current = _isInFallback && _lastReason == reason ? _current : Fallback(reason);
            _lastReason = reason;
            _isInFallback = true;
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            // Perhaps only some of the files are replaced so far. The next poll finds the rest.
            WarnUnchanged(OneLine.Of(unusable));
        }
    }

    /// <summary>
    /// Whether a failure is caused by the files themselves. Others, such as too many open files, must not trigger the
    /// fallback, because a client could cause them.
    /// </summary>
    private static bool IsCausedByFiles(Exception failure) =>
        failure
            is FileNotFoundException
                or DirectoryNotFoundException
                or UnauthorizedAccessException
                or InvalidDataException;

    /// <summary>
    /// Logs why the previous value stays in use, once per reason, because the files are polled repeatedly.
    /// </summary>
    private void WarnUnchanged(string reason)
    {
        if (_lastReason != reason)
        {
            _lastReason = reason;
            LogKept(_log, reason);
        }
    }

    private byte[][] ReadContents() => [.. _files.Select(TextFile.ReadBytes)];

    [LoggerMessage(1801, LogLevel.Information, "reloaded: {Files}")]
    private static partial void LogRead(ILogger log, string files);

    [LoggerMessage(1802, LogLevel.Warning, "what was read before stays in use: {Reason}")]
    private static partial void LogKept(ILogger log, string reason);
}
