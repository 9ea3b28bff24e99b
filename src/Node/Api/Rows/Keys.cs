using System.Text.Unicode;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

internal static class Keys
{
    /// <summary>Checks a key, a bound or a prefix.</summary>
    /// <param name="field">What the key is called in the request.</param>
    /// <param name="key">The key; null when an escape in it was malformed.</param>
    /// <param name="mayBeEmpty">Whether it is a bound or a prefix, not a key.</param>
    /// <param name="table">
    /// The table, because keys of <c>kv</c> may be any bytes, as etcd's clients write them. Null for a name that is not
    /// a row's key.
    /// </param>
    /// <returns>The error; null if the key is valid.</returns>
    public static Problem? Check(string field, byte[]? key, bool mayBeEmpty, string? table = null)
    {
        var isOpaque = table == TableNames.KeyValue;
        var max = isOpaque ? FieldLimits.MaximumLongKeyLength : FieldLimits.MaximumKeyLength;
        return key switch
        {
            null => Problem.Malformed(
                field,
                $"{field} has a malformed percent escape: % and two hexadecimal digits are expected"
            ),
            [] when !mayBeEmpty => Problem.Malformed(field, $"{field} is empty: it must have 1 to {max} bytes"),
            _ when key.Length > max => Problem.Malformed(
                field,
                $"{field} has {key.Length} bytes: it must have at most {max}"
            ),
            _ when isOpaque => null,
            _ when !mayBeEmpty && key.Contains((byte)0) => Problem.Malformed(
                field,
                $"{field} contains a NUL byte, which no URL can carry"
            ),
            _ when !Utf8.IsValid(key) => Problem.Malformed(field, $"{field} is not UTF-8"),
            _ => null,
        };
    }
}
