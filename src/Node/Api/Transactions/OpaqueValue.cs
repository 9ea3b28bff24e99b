using System.Globalization;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>A value of kv in JSON: text in <c>value</c>, or any bytes as base64 in <c>value64</c>.</summary>
internal static class OpaqueValue
{
    /// <summary>Reads the value, which is required.</summary>
    public static byte[] Read(ObjectReader reader)
    {
        if (reader.Has("value64"))
        {
            if (reader.Has("value"))
            {
                reader.Fail("value64", "can't be combined with value: specify only one of them");
            }

            return reader.Base64("value64") ?? [];
        }

        if (!reader.Has("value"))
        {
            reader.Fail("value", "is missing");
        }

        return reader.Utf8("value") ?? [];
    }

    /// <summary>Reads a value that will be stored, and checks its length.</summary>
    public static byte[] Read(ObjectReader reader, int maxLength)
    {
        var value = Read(reader);
        if (value.Length > maxLength)
        {
            reader.Fail(TooLong(maxLength));
        }

        return value;
    }

    public static ValidationError TooLong(int maxLength) =>
        new(
            "value",
            string.Create(CultureInfo.InvariantCulture, $"has more than {maxLength} bytes"),
            ValidationErrorKind.TooLong
        );
}
