openapi: 3.1.0
info: { title: The public part of service.py, version: "1" }
paths:
  /login:
    post:
      responses:
        "200":
          description: A token for 8 seconds
          content:
            application/json:
              schema: { type: object, required: [token] }
  /items:
    get:
      parameters:
        - { name: page, in: query, schema: { type: integer } }
      responses:
        "200":
          description: A page, and the number of the next
          content:
            application/json:
              schema: { type: object, required: [items, next] }
        "400": { description: Not a number }
        "404": { description: No such page }
