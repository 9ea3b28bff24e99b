using System.Text.Unicode;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>What a key, or the beginning of one, may be.</summary>
internal static class Keys
{
    /// <summary>Checks a key, a bound or a prefix.</summary>
    /// <param name="field">What the key is called in the request.</param>
    /// <param name="key">The key; null when an escape in it was malformed.</param>
    /// <param name="mayBeEmpty">Whether it is a bound or a prefix, not a key.</param>
    /// <param name="table">The table: the keys of <c>kv</c> are any bytes, as etcd's clients write them. Null for what is no row.</param>
    /// <returns>What is wrong with it; null when nothing is.</returns>
    public static Problem? Check(string field, byte[]? key, bool mayBeEmpty, string? table = null)
    {
        var isOpaque = table == TableNames.KeyValue;
        var most = isOpaque ? FieldLimits.LongestKey : FieldLimits.MaximumKeyLength;
        return key switch
        {
            null => Problem.Malformed(field, $"{field} has a malformed percent escape: % and two hexadecimal digits are expected"),
            [] when !mayBeEmpty => Problem.Malformed(field, $"{field} is empty: it has 1 to {most} bytes"),
            _ when key.Length > most => Problem.Malformed(field, $"{field} has {key.Length} bytes: it has at most {most}"),
            _ when isOpaque => null,
            _ when !mayBeEmpty && key.Contains((byte)0) => Problem.Malformed(field, $"{field} has a NUL, which no URL can carry"),
            _ when !Utf8.IsValid(key) => Problem.Malformed(field, $"{field} is not UTF-8"),
            _ => null,
        };
    }
}
