namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Samples the keys that were removed from <see cref="Family.Rows"/>, to find ranges worth rewriting. RocksDB keeps a
/// deletion marker for each key, and every scan must skip the markers until their files are rewritten. One thread at a
/// time adds, and another takes.
/// </summary>
internal sealed class RemovedKeys
{
    /// <summary>One in this many keys is sampled.</summary>
    private const int Stride = 128;

    /// <summary>
    /// The minimum number of neighbouring samples for a rewrite. A scan skips the markers of fewer in about a
    /// millisecond.
    /// </summary>
    private const int MinSamples = 12;

    /// <summary>
    /// The maximum bytes of files between neighbouring samples: 4 KiB for each marker. Markers that are further apart
    /// do not slow down scans.
    /// </summary>
    private const long MaxBytesBetween = Stride * 4096;

    private const int MaxSamples = 8192;
    private const int MaxSampleLength = 256;

    private readonly Lock _gate = new();
    private readonly Queue<byte[]> _samples = new();
    private int _skipped;
    private volatile bool _hasNew;

    /// <summary>Whether <see cref="Take"/> may find something.</summary>
    public bool HasNew => _hasNew;

    public void Add(ReadOnlySpan<byte> rowKey)
    {
        if (++_skipped < Stride)
        {
            return;
        }

        _skipped = 0;
        lock (_gate)
        {
            if (_samples.Count == MaxSamples)
            {
                // Drop every other sample, so that the rest still covers all of a long range.
                ReplaceSamples(_samples.Where(static (_, at) => at % 2 == 0));
            }

            _samples.Enqueue(rowKey[..Math.Min(rowKey.Length, MaxSampleLength)].ToArray());
            _hasNew = _samples.Count >= MinSamples;
        }
    }

    /// <summary>Removes and returns a key range that is dense with markers; null if there is none.</summary>
    /// <param name="bytesBetween">About how many bytes of files lie between two keys.</param>
    /// <param name="maxBytes">How many bytes of files may be rewritten.</param>
    public (byte[] First, byte[] Last)? Take(Func<byte[], byte[], long> bytesBetween, long maxBytes)
    {
        byte[][] keys;
        lock (_gate)
        {
            keys = [.. _samples];
            _hasNew = false;
        }

        Array.Sort(keys, KeysByBytes.Instance);
        for (var first = 0; first < keys.Length; )
        {
            var end = EndOfRun(keys, first, bytesBetween, maxBytes);
            if (end - first >= MinSamples)
            {
                Forget(keys[first], keys[end - 1]);
                return (keys[first], keys[end - 1]);
            }

            first = end;
        }

        return null;
    }

    /// <summary>
    /// Finds the exclusive end of the run of close samples that starts at <paramref name="first"/>. A run ends at a
    /// wide gap, or before it spans more than <paramref name="maxBytes"/>.
    /// </summary>
    private static int EndOfRun(byte[][] keys, int first, Func<byte[], byte[], long> bytesBetween, long maxBytes)
    {
        var end = first + 1;
        for (; end < keys.Length; end++)
        {
            var bytes = bytesBetween(keys[end - 1], keys[end]);
            maxBytes -= bytes;
            if (bytes > MaxBytesBetween || maxBytes < 0)
            {
                break;
            }
        }

        return end;
    }

    private void Forget(byte[] first, byte[] last)
    {
        lock (_gate)
        {
            ReplaceSamples(
                _samples.Where(key =>
                    KeysByBytes.Instance.Compare(key, first) < 0 || KeysByBytes.Instance.Compare(key, last) > 0
                )
            );
            _hasNew = _samples.Count >= MinSamples;
        }
    }

    private void ReplaceSamples(IEnumerable<byte[]> samples)
    {
        var remaining = samples.ToList();
        _samples.Clear();
        remaining.ForEach(_samples.Enqueue);
    }
}
