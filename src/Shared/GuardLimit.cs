using System.Text;

namespace RaftCluster.Shared;

/// <summary>Limits the lock guards that a failover moves, because sites send and store them as one list.</summary>
internal static class GuardLimit
{
    public const int MaxCount = 1000;

    /// <summary>Limits the lock names and prefixes together. Escaping can make them six times as long.</summary>
    public const int MaxBytes = 64 << 10;

    /// <summary>The first guards that fit in one list.</summary>
    public static List<T> Fit<T>(IEnumerable<T> guards, Func<T, string> nameAndPrefix)
    {
        var bytes = 0;
        return
        [
            .. guards
                .Take(MaxCount)
                .TakeWhile(one => (bytes += Encoding.UTF8.GetByteCount(nameAndPrefix(one))) <= MaxBytes),
        ];
    }
}
