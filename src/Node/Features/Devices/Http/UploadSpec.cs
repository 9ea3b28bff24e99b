using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Platform.Configuration;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Features.Devices;

internal static class UploadSpec
{
    private static readonly Schema _id = Text.Between(1, UploadInput.MaxIdLength);

    private static readonly Schema _row = Named(
        "UploadRow",
        ObjectOf(
            Required("table", Text),
            Required("key", Text),
            Optional("base", AnyObject.OrNull(), "The row as the device saw it; null for an insert."),
            Required("value", AnyObject.OrNull(), "The row after the device's change; null for a delete.")
        )
    );

    private static readonly Schema _write = Named(
        "UploadWrite",
        ObjectOf(
            Required("id", _id, "Identifies the write in the response."),
            Optional(
                "wins",
                Bool,
                "If true, the write also overwrites concurrent changes that the device has not seen."
            ),
            Required("rows", ArrayOf(_row), "The rows, which change together or not at all.")
        )
    );

    private static readonly Schema _upload = Named(
        "Upload",
        ObjectOf(
            Optional(
                "device",
                _id,
                "A random id of the device. Without it, the cluster does not record the upload for retries, and "
                    + "treats all columns as plain columns without merge rules."
            ),
            Optional(
                "number",
                Amount,
                "1 for a device's first upload, and one more after each upload that got a response."
            ),
            Required("writes", ArrayOf(_write).AtMost(UploadInput.MaxRows))
        )
    );

    public static EndpointSpec Post() =>
        new("upload", "Merges the writes that a device made offline.")
        {
            Description =
                "Only columns that differ between base and value are written. Each write is applied completely or "
                + "rejected, and blocks no other. If a device sends its last upload again unchanged, it gets the "
                + $"original response. At most {UploadInput.MaxRows:N0} rows and "
                + $"{ByteSize.Format(RequestBody.MaxLength)}.",
            Parameters = RequestHeaders.OfWrites,
            Body = Body.Json(_upload),
            Responses =
            [
                new(
                    200,
                    "All writes were applied except those listed.",
                    Body.Json(UploadJson.Default.UploadResultBody),
                    ResponseHeaders.Replayed
                ),
            ],
            Problems =
            [
                ProblemCode.OutOfStep,
                ProblemCode.QuotaExceeded,
                ProblemCode.NotHome,
                ProblemCode.DiskFull,
                ProblemCode.NotSupported,
            ],
        };

    public static EndpointSpec Forget() =>
        new("forgetDevice", "Deletes the record of a device's last upload.")
        {
            Description = "The table $devices lists the devices. A device that is still in use then takes a new id.",
            Parameters =
            [
                Parameter.InPath(
                    "device",
                    Hex(DeviceRemoval.KeyLength),
                    "The SHA-256 of the device's id, which is its key in $devices."
                ),
                .. RequestHeaders.OfWrites,
            ],
            Responses =
            [
                new(
                    200,
                    "The device's record was removed.",
                    Body.Json(CommonSpec.DeletedRow),
                    ResponseHeaders.Replayed
                ),
            ],
            Problems = [ProblemCode.Absent, ProblemCode.DiskFull, ProblemCode.NotSupported],
        };
}
