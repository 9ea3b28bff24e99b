namespace RaftCluster.Node.Core.Tables;

/// <summary>Explains why .NET rejects a text as base64. It never quotes the text, which may be a secret.</summary>
internal static class Base64Fault
{
    public static string Of(string text)
    {
        var packed = string.Concat(text.Where(static one => one is not (' ' or '\t' or '\r' or '\n')));
        var digits = packed.TrimEnd('=');
        if (!digits.All(static one => char.IsAsciiLetterOrDigit(one) || one is '+' or '/'))
        {
            return "it may have only letters, digits, + and /, and = at its end";
        }

        if (digits.Length % 4 == 1)
        {
            return "a character is missing, or it has one too many";
        }

        return packed.Length == (digits.Length + 3) / 4 * 4
            ? "the unused bits of its last character are not zero, so encode the bytes again"
            : "it must be padded with = to a multiple of 4 characters";
    }
}
